// Package yamlstream splits files into their YAML documents or JSON values, within limits. It must never parse a YAML document.
package yamlstream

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
	// maxDocuments leaves ample room for the TalosMachines of the largest cluster.
	maxDocuments = 50_000
)

// A Splitter counts several files against one set of limits.
type Splitter struct{ bytes, documents int }

// Size returns the number of bytes that were read.
func (s *Splitter) Size() int { return s.bytes }

// Split returns the YAML documents or JSON values of a UTF-8 or UTF-16 input. It checks their sizes without parsing them.
// maxInput limits the size of all inputs together.
func (s *Splitter) Split(r io.Reader, maxInput int) ([][]byte, error) {
	data, err := io.ReadAll(io.LimitReader(transform.NewReader(r, unicode.BOMOverride(transform.Nop)), int64(maxInput-s.bytes)+1))
	if err != nil {
		return nil, err
	}
	if s.bytes += len(data); s.bytes > maxInput {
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
		if err != nil { // The error would quote the line.
			return nil, fmt.Errorf("the separator --- after document %d is followed by other text", len(all)+1)
		}
		for _, value := range splitJSON(document) {
			if s.documents++; s.documents > maxDocuments {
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
