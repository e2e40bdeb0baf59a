//go:build slow

package simulator

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
	"github.com/maesh/provider-ichor/internal/test/lab/tools"
)

// talosctlTable says of each command how close the simulation is.
const talosctlTable = "TALOSCTL.md"

// talosctlTimeout bounds one command, on a computer that has much else to do.
const talosctlTimeout = 4 * time.Minute

// talosctlScale leaves a reboot its three seconds: talosctl looks for the events of one once a second, and misses a shorter one.
const talosctlScale = 10

// goesOn stands for the exit code of a command that never ends by itself.
const goesOn = -1

// talosctlGrace is how long an interrupted command may take to end.
const talosctlGrace = 10 * time.Second

// A talosctlRow is one line of the table: a command and what comes of it.
type talosctlRow struct {
	command string
	exit    int      // goesOn for a command that ends only when it is interrupted
	prints  string   // a part of what it prints; empty if nothing is said of that
	boots   []string // machines that it reboots, or switches off
}

func readTalosctlTable(t *testing.T) []talosctlRow {
	t.Helper()
	text, err := os.ReadFile(talosctlTable)
	if err != nil {
		t.Fatal(err)
	}
	rows := []talosctlRow{}
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, "| `") {
			continue
		}
		cells := strings.Split(strings.Trim(line, "| \n"), "|")
		if len(cells) != 5 {
			t.Fatalf("%d cells, want 5: %s", len(cells), line)
		}
		for i := range cells {
			cells[i] = strings.Trim(cells[i], " `")
		}
		exit, err := strconv.Atoi(cells[1])
		if cells[1] == "^C" {
			exit, err = goesOn, nil
		}
		if err != nil || cells[4] == "" {
			t.Fatalf("it does not say how the command ends, and how close that is: %s", line)
		}
		rows = append(rows, talosctlRow{command: cells[0], exit: exit, prints: cells[2], boots: strings.Fields(cells[3])})
	}
	if len(rows) == 0 {
		t.Fatal("the table has no rows")
	}
	return rows
}

// A talosctl is the real program, in a directory of its own.
type talosctl struct {
	path, dir string
	vars      map[string]string
}

// run returns what the command of a row prints, and its exit code. One that goes on is interrupted once it has printed what it is to.
func (c talosctl) run(t *testing.T, row talosctlRow) (printed string, exit int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), talosctlTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, c.path, strings.Fields(c.expand(t, row.command))...)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = talosctlGrace
	cmd.Dir = c.dir
	cmd.Env = append(os.Environ(), "HOME="+c.dir, "TALOSCONFIG=talosconfig", "KUBECONFIG=", "NO_COLOR=1", "EDITOR=true")
	out := &console{until: func(string) {}}
	if row.exit == goesOn {
		out.until = func(printed string) {
			if strings.Contains(printed, row.prints) {
				cancel()
			}
		}
	}
	cmd.Stdout, cmd.Stderr = out, out
	err := cmd.Run()
	switch {
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		t.Fatalf("it did not end:\n%s", out)
	case row.exit == goesOn && ctx.Err() != nil:
		return out.String(), goesOn
	case cmd.ProcessState == nil:
		t.Fatal(err)
	}
	return out.String(), cmd.ProcessState.ExitCode()
}

// expand puts in the addresses.
func (c talosctl) expand(t *testing.T, text string) string {
	t.Helper()
	return os.Expand(text, func(name string) string {
		if c.vars[name] == "" {
			t.Fatalf("nobody says what $%s is", name)
		}
		return c.vars[name]
	})
}

// A console keeps what a program prints, and shows all of it to until each time.
type console struct {
	printed bytes.Buffer
	until   func(printed string)
}

func (c *console) Write(p []byte) (int, error) {
	c.printed.Write(p)
	c.until(c.printed.String())
	return len(p), nil
}

func (c *console) String() string { return c.printed.String() }

// TestTalosctl holds the table against the real talosctl, which nobody changed for the simulation: every command, in order, on three
// control planes and a worker with real etcd members and a real Kubernetes API.
func TestTalosctl(t *testing.T) {
	rows := readTalosctlTable(t)
	built, err := tools.Ensure(t.Context(), os.Stderr, tools.Talosctl)
	if err != nil {
		t.Fatal(err)
	}
	binaries, err := labkube.EnsureBinaries(t.Context(), os.Stderr)
	if err != nil {
		t.Fatal(err)
	}
	f := newTestFleet(t, Options{Kubernetes: true, Binaries: binaries, Scale: talosctlScale})
	c := talosctl{path: built[tools.Talosctl.Name], dir: t.TempDir(), vars: map[string]string{"endpoint": endpointOf(f)}}
	for _, name := range []string{"cp1", "cp2", "cp3", "w1"} {
		m := addMachine(t, f, MachineSpec{Name: name})
		c.vars[name] = m.Address().String()
		awaitStage(t, m, "maintenance")
	}
	for _, row := range rows {
		ok := t.Run(row.command, func(t *testing.T) {
			before := bootIDs(f)
			row.prints = c.expand(t, row.prints)
			printed, exit := c.run(t, row)
			if exit != row.exit || !strings.Contains(printed, row.prints) {
				t.Errorf("exit code %d, want %d with %q:\n%s", exit, row.exit, row.prints, printed)
			}
			awaitBoots(t, f, before, row.boots)
			for name, id := range bootIDs(f) {
				if id != before[name] && !slices.Contains(row.boots, name) {
					t.Errorf("%s has booted too", name)
				}
			}
		})
		if !ok && len(row.boots) > 0 {
			t.Fatal("what comes after this needs it")
		}
	}
}

func bootIDs(f *Fleet) map[string]string {
	out := map[string]string{}
	for _, m := range f.Machines() {
		out[m.Name()] = m.BootID()
	}
	return out
}

// awaitBoots waits until the machines run another boot, as far as that goes by itself. One that is off is switched on.
func awaitBoots(t *testing.T, f *Fleet, before map[string]string, names []string) {
	t.Helper()
	for _, name := range names {
		m := f.Machine(name)
		poll(t, name+" has booted", func(context.Context) error {
			s := m.system()
			switch {
			case !m.PoweredOn():
				m.PowerOn()
				return errors.New("it was off")
			case s == nil || s.bootID == before[name] || !m.APIUp():
				return fmt.Errorf("it is in stage %q", m.Stage())
			}
			state, _ := m.EtcdState()
			maintained := m.Stage() == "maintenance" && !s.configured()
			if waits := state == svcPreparing && m.HasPartition(labelState); s.seq.current() != 0 && !maintained && !waits {
				return fmt.Errorf("it is busy in stage %q", m.Stage())
			}
			return nil
		})
	}
}
