package lab

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// maxLogSize limits each log that outlasts a lab.
const maxLogSize = 8 << 20

// LogTail returns the end of a log, so that a failed run leaves no large file.
func LogTail(text []byte) []byte { return text[max(0, len(text)-maxLogSize):] }

// KeepLogs copies the logs of all processes to Options.Logs and returns that directory. The function clean redacts each log.
func (l *Lab) KeepLogs(clean func(text string) string) (string, error) {
	err := filepath.WalkDir(l.Dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || filepath.Ext(path) != ".log" {
			return err
		}
		name, err := filepath.Rel(l.Dir, path)
		if err != nil {
			return err
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		to := filepath.Join(l.o.Logs, strings.ReplaceAll(name, string(filepath.Separator), "-"))
		if err := os.MkdirAll(l.o.Logs, 0o755); err != nil {
			return err
		}
		return os.WriteFile(to, LogTail([]byte(clean(string(text)))), 0o600)
	})
	if err != nil {
		return "", fmt.Errorf("cannot keep the logs: %w", err)
	}
	return l.o.Logs, nil
}

// keepStartupLogs keeps the logs of a lab that failed to start, unless it was interrupted. No cluster secrets exist at that point.
func (l *Lab) keepStartupLogs(ctx context.Context) error {
	if ctx.Err() != nil || l.Dir == "" {
		return nil //nolint:nilerr // An interrupted run needs no logs.
	}
	dir, err := l.KeepLogs(func(text string) string { return text })
	if err == nil {
		l.printf("the logs are in %s", dir)
	}
	return err
}
