package machineconfig

import (
	"reflect"
	"testing"

	"github.com/maesh/provider-ichor/internal/talos/pki"
)

// TestDigest: a field that is not part of it could change and no machine would hear of it.
func TestDigest(t *testing.T) {
	bundle := &pki.Bundle{}
	digest := func(in Input) Digest {
		t.Helper()
		d, err := in.Digest()
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
	none := digest(Input{Bundle: bundle})
	if digest(Input{Bundle: bundle}) != none {
		t.Error("the same input has two digests")
	}
	if digest(Input{Bundle: pki.Of(nil).WithHistory("v1.13.9")}) == none {
		t.Error("another bundle has the same digest")
	}
	for field := range reflect.TypeFor[Input]().Fields() {
		if field.Name == "Bundle" {
			continue
		}
		in := Input{Bundle: bundle}
		if field.Name == "Running" {
			in.Running = parse(t, []byte("version: v1alpha1"))
		} else {
			set(reflect.ValueOf(&in).Elem().FieldByIndex(field.Index))
		}
		if digest(in) == none {
			t.Errorf("%s is not part of the digest", field.Name)
		}
	}
}

// set a value with something that is not its zero value, down to each field.
func set(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		v.SetString("x")
	case reflect.Uint8:
		v.SetUint('x')
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		set(v.Elem())
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		set(v.Index(0))
	case reflect.Map:
		value := reflect.New(v.Type().Elem()).Elem()
		set(value)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.ValueOf("x"), value)
	case reflect.Struct:
		for _, field := range v.Fields() {
			set(field)
		}
	default:
		panic("a kind that no input has yet: " + v.Kind().String())
	}
}
