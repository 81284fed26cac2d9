package config

import (
	"reflect"
	"strings"
	"testing"

	"github.com/pushd/pushd/cmd/pushd/node"
)

func TestAnInvalidLimitIsNamed(t *testing.T) {
	named := 0
	for _, s := range settings() {
		c := new(Node)
		limits := reflect.ValueOf(&c.Limits).Elem()
		for _, field := range limits.Fields() {
			if field.Addr().Interface() != s.field(c) {
				continue
			}
			named++
			field.SetInt(-1)
			if err := c.Check(); err == nil || !strings.HasPrefix(err.Error(), "--"+s.name+": ") {
				t.Errorf("%s -1: got %v, want an error that names it", s.name, err)
			}
		}
	}
	if want := reflect.TypeFor[node.Limits]().NumField(); named != want {
		t.Errorf("checked %d limits, want %d", named, want)
	}
}
