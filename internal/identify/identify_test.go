package identify

import (
	"reflect"
	"testing"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/approval"
)

// TestEveryIdentityFieldIsCopied fails if a new field is not copied in both directions, so that an approval could reach another machine.
func TestEveryIdentityFieldIsCopied(t *testing.T) {
	for i := range reflect.TypeFor[approval.Identity]().NumField() {
		want, p := approval.Identity{}, v1alpha1.TalosMachineParameters{}
		reflect.ValueOf(&want).Elem().Field(i).SetString("value")
		if Set(&p, want); Of(p) != want {
			t.Errorf("got %+v, want %+v", Of(p), want)
		}
	}
}
