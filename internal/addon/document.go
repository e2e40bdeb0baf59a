package addon

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"

	"go.yaml.in/yaml/v2"

	"github.com/maesh/provider-ichor/internal/redact"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

var (
	errSeveral = errors.New("it has several objects without a --- between them")
	// kindLine finds objects whose keys would overwrite each other.
	kindLine = regexp.MustCompile(`(?m)^kind:`)
)

// parse decodes one document with the parser of kubectl. Unlike kubectl, it does not ignore the text after the first value.
func parse(document []byte) (any, error) {
	count := 0
	for _, c := range []byte(indicators) {
		count += bytes.Count(document, []byte{c})
	}
	if count > maxIndicators {
		return nil, fmt.Errorf("it has more than %d of the characters %s", maxIndicators, indicators)
	}
	if len(kindLine.FindAllIndex(document, 2)) > 1 {
		return nil, errSeveral
	}
	if err := machineconfig.CheckAliases(document); err != nil {
		return nil, err
	}
	var value any
	decoder := yaml.NewDecoder(bytes.NewReader(document))
	switch err := decoder.Decode(&value); {
	case errors.Is(err, io.EOF):
	case err != nil:
		return nil, errors.New("it is not valid YAML or JSON" + redact.LineSuffix(err))
	case !errors.Is(decoder.Decode(new(any)), io.EOF):
		return nil, errSeveral
	}
	return toJSON(value), nil
}

// toJSON returns a decoded value with the types of an unstructured object.
func toJSON(value any) any {
	switch v := value.(type) {
	case map[any]any:
		fields := make(map[string]any, len(v))
		for key, field := range v {
			fields[fmt.Sprint(key)] = toJSON(field)
		}
		return fields
	case []any:
		for i := range v {
			v[i] = toJSON(v[i])
		}
	case int:
		return int64(v)
	case uint64:
		return float64(v)
	}
	return value
}
