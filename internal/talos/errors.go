package talos

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/maesh/provider-ichor/internal/route"
)

// A Class categorizes an error for the caller. The zero value means that the error is nil or does not come from this package.
type Class int

// These are the error classes.
const (
	// Unreachable means that the address does not respond, or that the connection broke before a response arrived. The state of the machine
	// is unknown. If the call was a write, it was not sent.
	Unreachable Class = 1 + iota
	// Timeout means that the machine accepted the request but did not respond in time. Calls to etcd time out while no etcd member is
	// serving.
	Timeout
	// WrongCluster means that the machine uses a different PKI. It is either in maintenance mode or part of another cluster. Use a
	// Maintenance client to distinguish the two cases.
	WrongCluster
	// CertificateRequired means that the machine requires a client certificate from a maintenance client, so it is already configured.
	CertificateRequired
	// ClockSkew means that the client or server certificate is expired or not yet valid according to the peer's clock.
	ClockSkew
	// NameMismatch means that the machine belongs to the cluster, but its certificate is not valid for the dialed address.
	NameMismatch
	// FingerprintMismatch means that the maintenance certificate does not match the pinned fingerprint.
	FingerprintMismatch
	// BadCredentials means that the credentials cannot be loaded, or that one side rejects the key usage of the other side's certificate.
	BadCredentials
	// Denied means that the client is authenticated, but its role does not permit the call.
	Denied
	// NotReady means that the machine cannot handle the call yet. A later retry may succeed.
	NotReady
	// NotFound means that the requested resource does not exist.
	NotFound
	// AlreadyExists means that the resource to create already exists.
	AlreadyExists
	// NoLeader means that etcd currently has no leader.
	NoLeader
	// IsLearner means that the etcd member is a learner and cannot serve the request.
	IsLearner
	// LastMember means that etcd rejected the request because too few started members would remain.
	LastMember
	// EtcdUnhealthy means that etcd rejected a membership change because too few members are connected.
	EtcdUnhealthy
	// Unimplemented means that the machine does not support the call in its current version, role or mode.
	Unimplemented
	// Rejected means that the machine or this package found the request invalid. A retry will not succeed.
	Rejected
	// Ambiguous means that a write was sent and its outcome is unknown. The caller must observe the current state before it continues.
	Ambiguous
	// Canceled means that the caller canceled a read, or canceled a write before it was sent.
	Canceled
	// Other covers all remaining failures.
	Other
	// Partial means that a write has failed after it may have changed the machine.
	Partial
	// ProxyFailed means that the proxy of the site did not try to reach the machine. If the call was a write, it was not sent.
	ProxyFailed
)

var classNames = map[Class]string{
	Unreachable: "Unreachable", Timeout: "Timeout", WrongCluster: "WrongCluster", CertificateRequired: "CertificateRequired",
	ClockSkew: "ClockSkew", NameMismatch: "NameMismatch", FingerprintMismatch: "FingerprintMismatch",
	BadCredentials: "BadCredentials", Denied: "Denied", NotReady: "NotReady", NotFound: "NotFound",
	AlreadyExists: "AlreadyExists", NoLeader: "NoLeader", IsLearner: "IsLearner", LastMember: "LastMember",
	EtcdUnhealthy: "EtcdUnhealthy", Unimplemented: "Unimplemented", Rejected: "Rejected", Ambiguous: "Ambiguous",
	Canceled: "Canceled", Other: "Other", Partial: "Partial", ProxyFailed: "ProxyFailed",
}

// String returns the name of the class.
func (c Class) String() string {
	if n, ok := classNames[c]; ok {
		return n
	}
	return "None"
}

// An Error describes a failed call. Its text contains no secrets and is stable across retries, so it can be shown in a condition.
type Error struct {
	// Op is the attempted operation, as a verb phrase such as "list etcd members".
	Op string
	// Address is the address of the machine as the caller specified it.
	Address string
	// Class is the category of the failure.
	Class Class
	// Err is the cause. It wraps the context's error if the call was canceled or timed out.
	Err error
}

// Error returns the operation, the address and the cause.
func (e *Error) Error() string { return fmt.Sprintf("cannot %s at %q: %v", e.Op, e.Address, e.Err) }

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// ClassOf returns the class of err, or zero if no Error is in its chain.
func ClassOf(err error) Class {
	if e := (*Error)(nil); errors.As(err, &e) {
		return e.Class
	}
	return 0
}

// An attempt holds the details of a call that are needed to classify its error.
type attempt struct {
	// write is true for a mutating call.
	write bool
	// maintenance is true for a call that is made by a maintenance client.
	maintenance bool
	// isTalos is true if the peer is known to be a Talos machine: it has a certificate of this cluster, or it returned a valid Talos API
	// response in maintenance mode. Error text from any other peer is withheld, because an address can point to a service that the provider
	// can reach but the user cannot.
	isTalos bool
	// sent is true once the request may have reached the machine.
	sent    bool
	timeout time.Duration
	// callerExpired is true if the caller's deadline expired before the call timeout.
	callerExpired bool
}

// classify returns the class of a failed call, and a cause that is safe to display.
func classify(err error, a attempt) (Class, error) {
	code := status.Code(err)
	switch {
	case errors.Is(err, context.Canceled), code == codes.Canceled:
		return a.unlessAmbiguous(Canceled), fmt.Errorf("the call was canceled: %w", context.Canceled)
	case errors.Is(err, context.DeadlineExceeded), code == codes.DeadlineExceeded:
		class := Timeout
		if !a.sent {
			class = Unreachable
		}
		within := a.timeout.String()
		if a.callerExpired {
			within = "the remaining time"
		}
		return a.unlessAmbiguous(class), fmt.Errorf("no response within %s: %w", within, context.DeadlineExceeded)
	}
	text := status.Convert(err).Message()
	if code == codes.Unavailable && !a.sent {
		// This text is generated locally, so it needs no redaction. Redaction would also remove the fingerprints, which users need.
		text = describeConnectionError(normalizeMessage(text))
		if strings.HasPrefix(text, dialErrorPrefix+route.FailurePrefix) {
			return ProxyFailed, errors.New(strings.TrimPrefix(text, dialErrorPrefix))
		}
		return classOfConnection(text, a.maintenance), errors.New(text)
	}
	class := classOfResponse(code, text)
	if class == Unreachable || class == Other {
		class = a.unlessAmbiguous(class)
	}
	if !a.isTalos || !a.sent {
		return class, fmt.Errorf("%s error; details are hidden because the server is not verified to be a Talos API", class)
	}
	if strings.Contains(text, "dial unix "+constants.MachineSocketPath) { // apid starts before machined and stops after it.
		return class, errors.New("the machine is shutting down or starting")
	}
	return class, errors.New(normalizeMessage(redactSecrets(text)))
}

// These are the prefixes of gRPC connection errors, for failures while dialing and during the TLS handshake.
const (
	dialErrorPrefix      = "Error while dialing: "
	handshakeErrorPrefix = "authentication handshake failed: "
)

// localHandshakeError matches handshake errors whose text is generated locally: from a TLS alert code, by certificate or fingerprint
// verification, or by the kernel. Other errors can quote received data, such as the names in a certificate that cannot be parsed.
var localHandshakeError = regexp.MustCompile(`^(remote error: tls: [a-z0-9() ]+|x509: .*|` + errNoCertificate + `|` + errFingerprint +
	`.*|((read|write): )*(connection reset by peer|broken pipe|i/o timeout|unexpected EOF|EOF))$`)

// describeConnectionError describes a connection failure without including any data that the peer sent.
func describeConnectionError(text string) string {
	if strings.HasPrefix(text, dialErrorPrefix) {
		return text
	}
	why, ok := strings.CutPrefix(text, handshakeErrorPrefix)
	switch {
	case !ok:
		return "the connection broke, or the server is not a Talos API: it accepted TLS but did not respond like a Talos machine"
	case localHandshakeError.MatchString(why):
		return text
	case strings.HasPrefix(why, "tls: first record does not look like a TLS handshake"):
		return "the server is not a Talos API: it does not use TLS and may be a plain HTTP server"
	default:
		return "the server is not a Talos API: its TLS handshake is incompatible"
	}
}

// unlessAmbiguous returns Ambiguous for a write that was sent, and class otherwise.
func (a attempt) unlessAmbiguous(class Class) Class {
	if a.write && a.sent {
		return Ambiguous
	}
	return class
}

// A rule assigns a class to errors whose text contains any of the given fragments.
type rule struct {
	class     Class
	fragments []string
}

func matchRules(rules []rule, text string) (Class, bool) {
	for _, r := range rules {
		for _, f := range r.fragments {
			if strings.Contains(text, f) {
				return r.class, true
			}
		}
	}
	return 0, false
}

// connectionRules classify connection failures, which all have the code Unavailable and differ only in their text.
var connectionRules = []rule{
	{FingerprintMismatch, []string{errFingerprint}},
	{ClockSkew, []string{"tls: expired certificate", "x509: certificate has expired or is not yet valid"}},
	{WrongCluster, []string{"x509: certificate signed by unknown authority", "tls: unknown certificate authority"}},
	{NameMismatch, []string{"x509: certificate is valid for", "x509: certificate is not valid for any names", "x509: cannot validate " +
		"certificate for"}},
	{
		BadCredentials,
		[]string{"tls: bad certificate", "tls: unsupported certificate", "x509: certificate specifies an incompatible key usage"},
	},
}

func classOfConnection(text string, maintenance bool) Class {
	if strings.Contains(text, "tls: certificate required") {
		if maintenance {
			return CertificateRequired
		}
		return WrongCluster
	}
	if c, ok := matchRules(connectionRules, text); ok {
		return c
	}
	return Unreachable
}

// responseRules classify etcd failures, which Talos forwards with the code Unknown and the original etcd error text.
var responseRules = []rule{
	{IsLearner, []string{"rpc not supported for learner"}},
	{LastMember, []string{"not enough started members", "only one member"}},
	{EtcdUnhealthy, []string{"etcdserver: unhealthy cluster"}},
	{NotFound, []string{"etcdserver: member not found"}},
	{NoLeader, []string{"etcdserver: no leader", "etcdserver: request timed out", "etcdserver: leader changed", "etcdserver: not leader"}},
	{AlreadyExists, []string{"etcd data directory is not empty"}},
	{
		NotReady,
		[]string{
			"no controlplane endpoints discovered yet",
			"error building etcd client TLS config",
			"bad leader transferee",
			"etcdserver: server stopped",
		},
	},
}

func classOfResponse(code codes.Code, text string) Class {
	switch code {
	case codes.PermissionDenied, codes.Unauthenticated:
		return Denied
	case codes.FailedPrecondition, codes.ResourceExhausted, codes.Aborted:
		return NotReady
	case codes.NotFound:
		return NotFound
	case codes.AlreadyExists:
		return AlreadyExists
	case codes.Unimplemented:
		return Unimplemented
	case codes.InvalidArgument, codes.OutOfRange:
		return Rejected
	case codes.Unavailable:
		return Unreachable
	case codes.Unknown:
		if c, ok := matchRules(responseRules, text); ok {
			return c
		}
	default:
	}
	return Other
}

// maxText limits the length of displayed error text from a machine, in bytes.
const maxText = 1024

// These patterns match text that differs on each attempt and would change a condition on every reconcile: the ports of a broken
// connection, and the time at which a certificate failed validation.
var (
	brokenPorts      = regexp.MustCompile(`\b(read|write) tcp \S+->\S+: `)
	verificationTime = regexp.MustCompile(`\bcurrent time \S+ is (after|before) `)
)

// normalizeMessage prepares error text for display. It removes the gRPC prefix and the parts that differ on each attempt, and truncates
// the result.
func normalizeMessage(text string) string {
	if inner, ok := strings.CutPrefix(text, "connection error: desc = "); ok {
		if s, err := strconv.Unquote(inner); err == nil {
			text = strings.TrimPrefix(s, "transport: ")
		}
	}
	text = brokenPorts.ReplaceAllString(text, "$1: ")
	text = verificationTime.ReplaceAllString(text, "current time is $1 ")
	if len(text) > maxText {
		text = strings.ToValidUTF8(text[:maxText], "") + "…"
	}
	return text
}
