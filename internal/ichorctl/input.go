package ichorctl

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
)

const (
	// maxCredentials limits a file with keys or certificates. A talosconfig has about 2 KiB per context.
	maxCredentials = 1 << 20
	// maxInputLine limits the length of a line that is entered at a prompt.
	maxInputLine = 4096
)

var errLineTooLong = fmt.Errorf("the line is longer than %d bytes", maxInputLine)

// readFile reads a file of at most maxCredentials bytes.
func readFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // The file is read-only.
	data, err := io.ReadAll(io.LimitReader(f, maxCredentials+1))
	if len(data) > maxCredentials {
		return nil, fmt.Errorf("%s is larger than %d KiB", path, maxCredentials>>10)
	}
	return data, err
}

// readLine reads one line. If the input ends without a line feed, it returns the remaining input and io.EOF.
func readLine(in *bufio.Reader) (string, error) {
	line, err := in.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) {
		return "", errLineTooLong
	}
	return string(line), err
}

// input returns standard input as a reader that fails when ctx ends. A read from a terminal or a pipe cannot be canceled otherwise.
func (c *Call) input(ctx context.Context) io.Reader {
	return readerFunc(func(into []byte) (int, error) {
		type result struct {
			data []byte
			err  error
		}
		done := make(chan result, 1)
		go func() { // The goroutine has its own buffer, because it can outlive this call.
			data := make([]byte, len(into))
			n, err := c.In.Read(data)
			done <- result{data[:n], err}
		}()
		select {
		case r := <-done:
			return copy(into, r.data), r.err
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	})
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(into []byte) (int, error) { return f(into) }
