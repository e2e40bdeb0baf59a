package address

import (
	"net/netip"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	cases := map[string]struct {
		reason string
		texts  []string
		want   string
	}{
		"IPv4": {
			reason: "IPv4 in IPv6 clothes is the same machine, and so is one with the port that it has anyway",
			texts: []string{
				"192.0.2.11",
				"192.0.2.11:50000",
				"192.0.2.11:050000",
				"::ffff:192.0.2.11",
				"::FFFF:c000:20b",
				"[::ffff:192.0.2.11]",
				"[::ffff:c000:020b]:50000",
				"0:0:0:0:0:ffff:192.0.2.11",
			},
			want: "192.0.2.11:50000",
		},
		"Port": {
			reason: "another port is another machine: behind one address there can be many",
			texts:  []string{"192.0.2.11:50001", "[::ffff:192.0.2.11]:50001"},
			want:   "192.0.2.11:50001",
		},
		"IPv6": {
			reason: "capitals, zeros and brackets do not make another address",
			texts:  []string{"2001:db8::11", "2001:DB8::11", "[2001:db8::11]", "[2001:0db8:0:0::0011]:50000", "2001:db8:0:0:0:0:0:11"},
			want:   "[2001:db8::11]:50000",
		},
		"Name": {
			reason: "capitals and the dot of the root do not make another name",
			texts:  []string{"cp-1.example", "CP-1.Example", "cp-1.example.", "cp-1.example:50000", "CP-1.example.:50000"},
			want:   "cp-1.example:50000",
		},
		"NameOfOneLabel": {reason: "a search list can make it whole", texts: []string{"cp-1", "CP-1."}, want: "cp-1:50000"},
		"NameWithNumbers": {
			reason: "labels may begin with a digit or be one, but the last",
			texts:  []string{"1.2.example", "1.2.Example."},
			want:   "1.2.example:50000",
		},
		"Loopback": {
			reason: "labs run there",
			texts:  []string{"127.0.0.1", "::ffff:127.0.0.1", "[::ffff:7f00:1]:50000"},
			want:   "127.0.0.1:50000",
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			for _, text := range tc.texts {
				got, err := Parse(text)
				if err != nil || got.Endpoint() != tc.want {
					t.Errorf("Parse(%q): got %q, %v; want %q: %s", text, got.Endpoint(), err, tc.want, tc.reason)
				}
				for _, written := range []string{got.String(), got.Endpoint()} {
					if again, err := Parse(written); err != nil || again != got {
						t.Errorf("Parse(%q): got %q, %v; want what it was made of", written, again, err)
					}
				}
				if Normalize(text) != got.String() || Host(text) != got.Host() {
					t.Errorf("%q is normally %q with host %q, want %q with %q", text, Normalize(text), Host(text), got, got.Host())
				}
			}
		})
	}
}

func TestParseRefuses(t *testing.T) {
	const (
		noIPv4    = "it is not a valid IPv4 address"
		noLabels  = "must consist of dot-separated labels"
		noPort    = "the port must be a number from 1 to 65535"
		linkLocal = "link-local address"
	)
	cases := map[string]string{
		"":                              "the host is missing",
		".":                             "the host is missing",
		":50000":                        "the host is missing",
		"192.0.2.999":                   noIPv4,
		"192.0.2":                       noIPv4,
		"127.1":                         noIPv4,
		"2130706433":                    noIPv4,
		"0x7f000001":                    noIPv4,
		"192.0.2.0x0b":                  noIPv4,
		"192.0.2.011":                   noIPv4,
		"192.0.2.11.":                   noIPv4,
		"192.0.2.11.12":                 noIPv4,
		"192.0.2.11/24":                 noLabels,
		"192.0.2.11:":                   "the port is missing",
		"192.0.2.11:0":                  noPort,
		"192.0.2.11:65536":              noPort,
		"192.0.2.11:-1":                 noPort,
		"192.0.2.11:+1":                 noPort,
		"192.0.2.11:https":              noPort,
		"192.0.2.11:50000:1":            "it is not a valid IPv6 address",
		"192.0.2.11:50000/path":         noPort,
		"0.0.0.0":                       "unspecified",
		"0.1.2.3":                       "unspecified",
		"::":                            "unspecified",
		"[::]:50000":                    "unspecified",
		"::ffff:0.0.0.0":                "unspecified",
		"224.0.0.1":                     "multicast",
		"ff02::1":                       "multicast",
		"::ffff:224.0.0.1":              "multicast",
		"255.255.255.255":               "broadcast",
		"::ffff:255.255.255.255":        "broadcast",
		"169.254.169.254":               linkLocal,
		"::ffff:169.254.169.254":        linkLocal,
		"fe80::1":                       linkLocal,
		"fe80::1%eth0":                  linkLocal,
		"2001:db8::11%eth0":             "zones are valid only for link-local addresses",
		"2001:db8::11%":                 "it is not a valid IPv6 address",
		"2001:db8:::11":                 "it is not a valid IPv6 address",
		"[192.0.2.11]":                  "brackets must enclose",
		"[2001:db8::11":                 "brackets must enclose",
		"[2001:db8::11]50000":           "only a port can follow",
		"[2001:db8::11]:":               "only a port can follow",
		"[]":                            "brackets must enclose",
		"2001:db8::11]":                 "it is not a valid IPv6 address",
		"[cp-1.example]:50000":          "brackets must enclose",
		"https://192.0.2.11":            noPort,
		"user@cp-1.example":             noLabels,
		"cp_1.example":                  noLabels,
		"-cp.example":                   noLabels,
		"cp-.example":                   noLabels,
		"cp-1..example":                 noLabels,
		".example":                      noLabels,
		"cp-1.example..":                noLabels,
		"cp 1":                          noLabels,
		" cp-1":                         noLabels,
		"cp-1\n":                        noLabels,
		"192.0.2.11\n":                  noLabels,
		"cp-1\x00":                      noLabels,
		"münchen.example":               noLabels,
		"*.example":                     noLabels,
		strings.Repeat("a", 64):         noLabels,
		strings.Repeat("a.", 127) + "a": "longer than 253",
		"[::1]\n:50000":                 "only a port can follow",
		"::1\n":                         "it is not a valid IPv6 address",
	}
	for text, want := range cases {
		got, err := Parse(text)
		if err == nil || !strings.Contains(err.Error(), want) || !strings.HasSuffix(err.Error(), ". "+FormatHint) {
			t.Errorf("Parse(%q): got %q, %v; want an error with %q and what is accepted", text, got, err, want)
		}
		if got != (Address{}) {
			t.Errorf("Parse(%q): got %q beside an error", text, got)
		}
		if Host(text) != text || Normalize(text) != text {
			t.Errorf("Host(%q) is %q and Normal %q, want what is no address as it is", text, Host(text), Normalize(text))
		}
	}
}

func TestParts(t *testing.T) {
	a, err := Parse("[::FFFF:192.0.2.11]:50001")
	if err != nil {
		t.Fatal(err)
	}
	if a.Host() != "192.0.2.11" || a.IP() != netip.MustParseAddr("192.0.2.11") || a.Port() != 50001 {
		t.Errorf("got host %q, IP %s and port %d", a.Host(), a.IP(), a.Port())
	}
	if b, err := Parse("CP-1.example."); err != nil || b.IP().IsValid() || b.Host() != "cp-1.example" {
		t.Errorf("got %q with IP %s, %v", b.Host(), b.IP(), err)
	}
}

func TestString(t *testing.T) {
	cases := map[string]string{
		"::FFFF:192.0.2.11": "192.0.2.11", "192.0.2.11:50001": "192.0.2.11:50001", "CP-1.example.:50000": "cp-1.example",
		"[2001:DB8::11]:50000": "2001:db8::11", "[2001:DB8::11]:050001": "[2001:db8::11]:50001",
	}
	for text, want := range cases {
		if got := Normalize(text); got != want {
			t.Errorf("Normal(%q): got %q, want %q", text, got, want)
		}
	}
}

// FuzzParse holds what everybody relies on: what is accepted has one way to be written, and can be dialled.
func FuzzParse(f *testing.F) {
	for _, s := range []string{"192.0.2.11", "[2001:db8::11]:50001", "::ffff:127.0.0.1", "cp-1.example.", "0x7f.1", "fe80::1%eth0", "[::1]:0"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		a, err := Parse(text)
		if err != nil {
			return
		}
		for _, written := range []string{a.String(), a.Endpoint()} {
			if again, err := Parse(written); err != nil || again != a {
				t.Errorf("Parse(%q) is written %q, which is read as %q, %v", text, written, again, err)
			}
		}
		if strings.ContainsAny(a.Endpoint(), " \n\r\t/@%") {
			t.Errorf("Parse(%q) is %q", text, a)
		}
	})
}
