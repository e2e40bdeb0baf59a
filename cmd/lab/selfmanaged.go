package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/alecthomas/kingpin/v2"

	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/e2e"
	"github.com/maesh/provider-ichor/internal/test/lab/tools"
)

// selfManagedChapter runs only on request, because it takes as long as all other chapters.
const selfManagedChapter = "self-managed"

// runSelfManaged runs a cluster of one machine and a cluster of three at the same time. The first one mostly waits for leader elections.
func runSelfManaged(ctx context.Context, bin string, speed int) error {
	if _, err := tools.Ensure(ctx, os.Stdout, e2e.SelfManagedTools()...); err != nil {
		return err
	}
	var runs sync.WaitGroup
	errs := make([]error, 2)
	for i, size := range []int{1, 3} {
		runs.Go(func() {
			name := fmt.Sprint(size, "-node")
			out := prefixWriter{os.Stdout, name + " | "}
			l, err := lab.StartMachines(ctx, lab.Options{
				Root: ".", Bin: bin, Machines: size + 1, Subnet: netip.MustParsePrefix(fmt.Sprintf("127.10.%d.0/24", size)), Scale: speed,
				Logs: filepath.Join(".cache", "self-managed-logs", name), Out: out,
			})
			if errs[i] = err; err == nil {
				errs[i] = errors.Join(e2e.RunSelfManaged(ctx, l, size, out), l.Stop())
			}
		})
	}
	runs.Wait()
	return errors.Join(errs...)
}

func addUp(app *kingpin.Application, bin string) command {
	c := app.Command("up", "Measure how much time ichorctl up adds, with the default intervals and machines at real speed.")
	return command{clause: c, timeout: after(time.Hour), run: func(ctx context.Context) error {
		l, err := lab.StartMachines(ctx, lab.Options{
			Root: ".", Bin: bin, Machines: e2e.UpMachines, Subnet: netip.MustParsePrefix(exampleSubnet), Scale: 1, SharedAPIServer: true,
			Logs: filepath.Join(".cache", "self-managed-logs", "up"), Out: os.Stdout,
		})
		if err != nil {
			return err
		}
		return errors.Join(e2e.MeasureUp(ctx, l, os.Stdout), l.Stop())
	}}
}

// A prefixWriter starts each line with a prefix. Each write must consist of whole lines.
type prefixWriter struct {
	to     io.Writer
	prefix string
}

func (w prefixWriter) Write(data []byte) (int, error) {
	text := w.prefix + strings.ReplaceAll(strings.TrimSuffix(string(data), "\n"), "\n", "\n"+w.prefix)
	_, err := fmt.Fprintln(w.to, text)
	return len(data), err
}
