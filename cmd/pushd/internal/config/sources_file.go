package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/pushd/pushd/cmd/pushd/internal/inbound"
	"github.com/pushd/pushd/cmd/pushd/node"
	"github.com/pushd/pushd/protocol/input"
)

const (
	sourcesFileName = "sources-file"
	maxSecretsBytes = 1 << 20 // of a source's secret_file
)

// loadSources sets the sources of inbound webhooks, and adds their warnings.
func (c *Node) loadSources() error {
	if c.Sources = nil; c.sources == "" {
		return nil
	}
	f := &listFile{
		path: c.sources, noun: "source", example: "{name: github, scheme: github, topic: github.events, secrets: [SECRET]}", limit: inbound.MaxSources,
		fields: slices.AppendSeq([]string{"secrets", "secret_file", "keep_headers"}, maps.Keys(sourceTexts(new(inbound.Source)))), lists: []string{"secrets", "keep_headers"},
	}
	slices.Sort(f.fields)
	f.add = func(fields []listField) error {
		var s inbound.Source
		for _, field := range fields {
			if err := setSourceField(f, &s, field); err != nil {
				return fieldError{field, err}
			}
		}
		return c.addSource(s)
	}
	if err := f.read(); err != nil {
		return &node.ConfigError{Setting: sourcesFileName, Reason: err.Error()}
	}
	c.sourceSecretFiles = f.secretFiles
	return nil
}

func sourceTexts(s *inbound.Source) map[string]*string {
	return map[string]*string{
		"name": &s.Name, "scheme": &s.Scheme, "topic": &s.Topic, "header": &s.Header, "prefix": &s.Prefix, "encoding": &s.Encoding,
		"id_header": &s.IDHeader, "type_header": &s.TypeHeader,
	}
}

func setSourceField(f *listFile, s *inbound.Source, field listField) (err error) {
	switch {
	case isSecretField(field.name) && s.Secrets != nil:
		return errors.New("set either secrets or secret_file")
	case field.name == "secrets":
		s.Secrets, err = parseSecrets(field.values, input.ParseSecret)
	case field.name == "secret_file":
		s.Secrets, err = readSecrets(f.secretFile(field.value()))
	case field.name == "keep_headers":
		s.KeepHeaders = input.List(field.value())
	default:
		*sourceTexts(s)[field.name] = field.value()
	}
	return err
}

// readSecrets reads a file with one secret per line.
func readSecrets(path string) ([]input.Secret, error) {
	text, err := input.ReadFileAtMost(path, maxSecretsBytes)
	if err != nil {
		return nil, err
	}
	var lines []string
	for _, line := range input.SecretLines(text) {
		lines = append(lines, line)
	}
	return parseSecrets(lines, input.ParseStoredSecret)
}

func parseSecrets(texts []string, parse func(string) (input.Secret, error)) (secrets []input.Secret, err error) {
	secrets = make([]input.Secret, len(texts))
	for i := 0; i < len(texts) && err == nil; i++ {
		secrets[i], err = parse(texts[i])
	}
	return secrets, err
}

func (c *Node) addSource(s inbound.Source) error {
	switch err := s.Check(); {
	case err != nil:
		return err
	case len(c.Sources) == inbound.MaxSources:
		return fmt.Errorf("at most %d sources are allowed", inbound.MaxSources)
	case slices.ContainsFunc(c.Sources, func(other inbound.Source) bool { return other.Name == s.Name }):
		return fmt.Errorf("duplicate name %s: each source is defined once", s.Name)
	}
	for _, warning := range s.Warnings() {
		c.warn("source %s: %s", s.Name, warning)
	}
	c.Sources = append(c.Sources, s)
	return nil
}
