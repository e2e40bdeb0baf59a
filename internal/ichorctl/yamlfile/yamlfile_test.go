package yamlfile

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

func TestWrite(t *testing.T) {
	m := &v1alpha1.ClusterProviderConfig{}
	m.SetName("default")
	got, err := Write(m, "A disk says:\nkind: Secret\u2028", "")
	if err != nil {
		t.Fatal(err)
	}
	want := "# A disk says: kind: Secret\n#\nmetadata:\n  name: default\nspec:\n  credentials:\n    source: \"\"\n"
	if diff := cmp.Diff(want, string(got)); diff != "" {
		t.Errorf("-want, +got:\n%s", diff)
	}
}
