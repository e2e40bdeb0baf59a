package e2e

import (
	"os"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

func TestWantsChecksStatusAndMessage(t *testing.T) {
	u := &unstructured.Unstructured{
		Object: map[string]any{"kind": "Claim", "metadata": map[string]any{"name": "three"}, "status": map[string]any{
			"conditions": []any{map[string]any{"type": "Ready", "status": "False", "reason": "Creating", "message": "cp-1 boots"}},
		}},
	}
	cases := map[string]struct {
		kind   string
		status corev1.ConditionStatus
		words  []string
		want   string
	}{
		"Holds":       {kind: "Ready", status: corev1.ConditionFalse, words: []string{"Creating", "cp-1"}},
		"OtherStatus": {kind: "Ready", status: corev1.ConditionTrue, want: "is False (Creating: cp-1 boots), want True"},
		"OtherWords":  {kind: "Ready", status: corev1.ConditionFalse, words: []string{"cp-2"}, want: `"cp-2"`},
		"Missing":     {kind: "Synced", status: corev1.ConditionTrue, want: "is Unknown"},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) { complains(t, wants(u, tc.kind, tc.status, tc.words...), tc.want) })
	}
}

// TestManualInstallsOnlyReleaseFiles guards the commands that the end-to-end test runs outside the checkout.
func TestManualInstallsOnlyReleaseFiles(t *testing.T) {
	manual, err := os.ReadFile("../../../../docs/install.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, heading := range []string{installHeading, upgradeHeading} {
		commands, err := parseInstallCommands(string(manual), heading)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Contains(commands, "ichorctl install") || strings.Contains(strings.Join(commands, " "), " -f ") {
			t.Errorf("%s has the commands %q, want ichorctl install and no file", heading, commands)
		}
	}
	_, err = parseInstallCommands("# Install\n\n## Renamed\n\nkubectl get pkg\n", installHeading)
	complains(t, err, "no commands")
}

func TestParseGuide(t *testing.T) {
	page := "1. Run:\n\n   ```sh\n   cat <<EOF\n     a\n   EOF\n   ```\n\n   ```text\n   a\n   ```\n\n```console\n$ make\n```\n" +
		"```yaml\nb: c\n```\n```sh\nls\n```\n"
	steps, err := parseGuide(page)
	if want := []guideStep{{"", "cat <<EOF\n  a\nEOF\n", "a\n"}, {"b: c\n", "ls\n", ""}}; err != nil || !slices.Equal(steps, want) {
		t.Errorf("parseGuide() = %q, %v; want %q", steps, err, want)
	}
	_, err = parseGuide("```bash\nls\n```\n")
	complains(t, err, "0 sh blocks")
}

func TestMatchOutput(t *testing.T) {
	const output = "NAME    STATUS     AGE\ncp-1    NotReady   5s\ncp-10   Ready      7s\n"
	for expected, want := range map[string]string{
		"NAME STATUS ...\ncp-10  Ready  7s\n": "",
		"cp-1 Ready ...\n":                    "no such line",
		"cp-10 Ready\n":                       "no such line",
	} {
		complains(t, matchOutput(output, expected), want)
	}
}

// complains wants an error with these words, or none if there are no words.
func complains(t *testing.T, err error, words string) {
	t.Helper()
	switch {
	case words == "" && err != nil:
		t.Errorf("error %v, want none", err)
	case words != "" && (err == nil || !strings.Contains(err.Error(), words)):
		t.Errorf("error %v, want %q", err, words)
	}
}
