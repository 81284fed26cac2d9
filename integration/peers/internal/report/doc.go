// Package report turns measurements into the tables of the guide's page of benchmarks and of the READMEs, and derives
// the headlines and their picture from them. A [Table] collects the rounds of one benchmark, and compares them with the
// baseline's.
//
// Each table replaces the section that its file marks with the comment compare/NAME. The paths of those files are
// relative to integration/peers, which must be the working directory.
package report
