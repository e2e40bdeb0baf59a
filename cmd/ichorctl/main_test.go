package main

import "testing"

func TestCommandName(t *testing.T) {
	for program, want := range map[string]string{
		"bin/ichorctl":            "ichorctl",
		".krew/bin/kubectl-ichor": "kubectl ichor",
		"kubectl-ichor.exe":       "kubectl ichor",
	} {
		if got := commandName(program); got != want {
			t.Errorf("commandName(%q) = %q, want %q", program, got, want)
		}
	}
}
