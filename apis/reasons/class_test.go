package reasons

import (
	"os"
	"regexp"
	"testing"
)

func TestEachReasonHasOneClass(t *testing.T) {
	listed := map[string]int{}
	for _, reasons := range classes {
		for _, r := range reasons {
			listed[r]++
		}
	}
	constant := regexp.MustCompile(`(?m)^\t(\w+) = "(\w+)"$`)
	for _, file := range []string{"reasons.go", "removal.go", "operation.go", "../topology/v1alpha1/conditions.go"} {
		source, err := os.ReadFile(file)
		found := constant.FindAllStringSubmatch(string(source), -1)
		if err != nil || len(found) == 0 {
			t.Fatalf("cannot find reasons in %s: %v", file, err)
		}
		for _, m := range found {
			if isConditionType := m[1] == "Type"+m[2]; !isConditionType && listed[m[2]] != 1 {
				t.Errorf("%s has %d classes", m[2], listed[m[2]])
			}
		}
	}
}
