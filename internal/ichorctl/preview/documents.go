package preview

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
	"k8s.io/apimachinery/pkg/util/yaml"
)

const (
	// maxDocument is the request limit of the Kubernetes API server.
	maxDocument = 3 << 20
	// maxInput and maxDocuments leave ample room for the TalosMachines of the largest cluster.
	maxInput     = 32 << 20
	maxDocuments = 50_000
)

// splitDocuments returns the YAML documents or JSON values of a UTF-8 or UTF-16 input. It checks their sizes without parsing them.
func (f *Files) splitDocuments(r io.Reader) ([][]byte, error) {
	data, err := io.ReadAll(io.LimitReader(transform.NewReader(r, unicode.BOMOverride(transform.Nop)), int64(maxInput-f.bytes)+1))
	if err != nil {
		return nil, err
	}
	if f.bytes += len(data); f.bytes > maxInput {
		return nil, fmt.Errorf("the input is larger than %d MiB", maxInput>>20)
	}
	if bytes.IndexByte(data, 0) >= 0 {
		return nil, errors.New("the file is not text in UTF-8, or in UTF-16 with a byte order mark")
	}
	var all [][]byte
	for reader := yaml.NewYAMLReader(bufio.NewReader(bytes.NewReader(data))); ; {
		document, err := reader.Read()
		if errors.Is(err, io.EOF) {
			return all, nil
		}
		if err != nil {
			return nil, err
		}
		for _, value := range splitJSON(document) {
			if f.documents++; f.documents > maxDocuments {
				return nil, fmt.Errorf("the input has more than %d documents", maxDocuments)
			}
			if all = append(all, value); len(value) > maxDocument {
				return nil, fmt.Errorf("document %d is larger than %d MiB", len(all), maxDocument>>20)
			}
		}
	}
}

// splitJSON returns the values of a stream of JSON objects. It returns any other document unchanged.
func splitJSON(document []byte) [][]byte {
	var all [][]byte
	for d := json.NewDecoder(bytes.NewReader(document)); yaml.IsJSONBuffer(document) && len(all) <= maxDocuments; {
		var value json.RawMessage
		if err := d.Decode(&value); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			break // A YAML flow mapping also starts with a brace.
		}
		all = append(all, value)
	}
	return [][]byte{document}
}
