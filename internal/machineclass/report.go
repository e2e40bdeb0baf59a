package machineclass

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/planner"
	"github.com/maesh/provider-ichor/internal/talos/address"
)

var (
	uuidFormat = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)
	noUUID     = regexp.MustCompile(`^([0-]+|[f-]+)$`)
	macFormat  = regexp.MustCompile(`^[0-9a-f]{2}(:[0-9a-f]{2}){5}$`)
)

// maxError limits the length of an error from another provider, because it is copied into the status of the topology.
const maxError = 300

// Read evaluates the expressions of a class on a VM. The assigned address applies if the class has no expression for the address.
func Read(e v1alpha1.VMExpressions, assignedAddress string, vm map[string]any) planner.Report {
	r, variables := planner.Report{}, map[string]any{varObject: vm}
	if e.Address == "" {
		if r.Address = assignedAddress; r.Address == "" {
			r.Waiting = "it has no assigned address"
		}
	}

	for _, field := range []struct {
		name, expression string
		into             *string
		isValid          func(string) bool
	}{
		{"address", e.Address, &r.Address, isUsableAddress},
		{"UUID", e.UUID, &r.UUID, func(s string) bool { return uuidFormat.MatchString(s) && !noUUID.MatchString(s) }},
		{"MAC address", e.HardwareAddress, &r.HardwareAddress, macFormat.MatchString},
	} {
		if field.expression == "" {
			continue
		}

		switch value, err := evaluateAs[string](field.expression, objectScope, variables); {
		case err != nil:
			r.Waiting = cmp.Or(r.Waiting, fmt.Sprintf("it reports no %s (%v)", field.name, err))
		case value == "":
			r.Waiting = cmp.Or(r.Waiting, "it reports no "+field.name)
		case !field.isValid(strings.ToLower(value)):
			r.Waiting = cmp.Or(r.Waiting, fmt.Sprintf("it reports the invalid %s %.64q", field.name, value))
		default:
			*field.into = strings.ToLower(value)
		}
	}

	if e.Ready != "" && r.Waiting == "" {
		if ready, err := evaluateAs[bool](e.Ready, objectScope, variables); err != nil {
			r.Waiting = fmt.Sprintf("it is not ready (%v)", err)
		} else if !ready {
			r.Waiting = "it is not ready"
		}
	}

	r.Error = ReadError(e.Error, vm)

	return r
}

// isUsableAddress excludes the placeholder and link-local addresses that a guest reports before DHCP has finished.
func isUsableAddress(text string) bool {
	at, err := address.Parse(text)

	return err == nil && !at.IP().IsUnspecified() && !at.IP().IsLinkLocalUnicast()
}

// ReadError returns the error that an object reports, as one line. Without an expression it reads the conditions of a managed resource.
func ReadError(expression string, object map[string]any) string {
	const fromConditions = `object.status.conditions.filter(c, c.type in ['Synced', 'LastAsyncOperation'] && c.status == 'False')` +
		`.map(c, c.?message.orValue(c.reason))[0]`

	// An expression without a result means that no error is reported.
	message, _ := evaluateAs[string](cmp.Or(expression, fromConditions), objectScope, map[string]any{varObject: object})

	return fmt.Sprintf("%.*s", maxError, strings.Join(strings.Fields(message), " "))
}
