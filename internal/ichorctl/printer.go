package ichorctl

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/term"
	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/maesh/provider-ichor/internal/ichorctl/view"
)

// A paper is what texts are drawn on.
type paper struct {
	strings.Builder

	// width in characters; texts are wrapped there.
	width int
	// colours are used on a terminal, unless NO_COLOR is set.
	colours bool
	now     time.Time
}

// widths of a paper: that of what is no terminal, and the least one on which a table makes sense.
const (
	usualWidth = 120
	leastWidth = 40
)

func (c *Call) paper() *paper {
	p := &paper{width: usualWidth, now: c.Clock.Now()}
	if fd, ok := terminalOf(c.Out); ok {
		p.colours = os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
		if w, _, err := term.GetSize(fd); err == nil {
			p.width = max(w, leastWidth)
		}
	}
	return p
}

func terminalOf(w io.Writer) (fd int, ok bool) {
	f, ok := unfiltered(w).(*os.File)
	if !ok {
		return 0, false
	}
	return int(f.Fd()), term.IsTerminal(int(f.Fd()))
}

// An ink is the colour of a text. What it says is always in the text, too.
type ink string

const (
	plain  ink = ""
	bold   ink = "1"
	faint  ink = "2"
	red    ink = "31"
	green  ink = "32"
	yellow ink = "33"
	blue   ink = "36"
)

func (p *paper) paint(i ink, text string) string {
	if !p.colours || i == plain || text == "" {
		return text
	}
	return controlMark + string(i) + "m" + text + controlMark + "0m"
}

// linef writes one line. Line feeds in string arguments become spaces.
func (p *paper) linef(format string, args ...any) {
	args = slices.Clone(args)
	for i, a := range args {
		if text, ok := a.(string); ok {
			args[i] = singleLine(text)
		}
	}
	p.WriteString(strings.TrimRight(fmt.Sprintf(format, args...), " "))
	p.WriteByte('\n')
}

// colorCode matches the sequences that paint adds.
var colorCode = regexp.MustCompile(controlMark + `\d+m`)

// columns returns the width of a text once it is written.
func columns(text string) int {
	return utf8.RuneCountInString(view.EscapeControls(colorCode.ReplaceAllString(text, ""), `\u`))
}

// wrap writes a text in lines that begin with this indent.
func (p *paper) wrap(indent, text string) {
	line := ""
	for word := range strings.FieldsSeq(text) {
		if line != "" && columns(indent)+columns(line)+1+columns(word) > p.width {
			p.linef("%s%s", indent, line)
			line = ""
		}
		line = strings.TrimPrefix(line+" "+word, " ")
	}
	if line != "" {
		p.linef("%s%s", indent, line)
	}
}

// A cell of a table.
type cell struct {
	text string
	ink  ink
}

// table writes rows with aligned columns. The last columns are left out where the paper is too narrow for them.
func (p *paper) table(indent string, rows [][]cell) {
	var widths []int
	for _, row := range rows {
		for i, c := range row {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], columns(c.text))
		}
	}
	for _, row := range rows {
		line, used := indent, columns(indent)
		for i, c := range row {
			if i > 0 && used+widths[i] > p.width {
				break
			}
			line += p.paint(c.ink, c.text) + strings.Repeat(" ", widths[i]-columns(c.text)+2)
			used += widths[i] + 2
		}
		p.linef("%s", line)
	}
}

// ago is how long something has been so.
func (p *paper) ago(t *time.Time) string {
	if t == nil {
		return ""
	}
	return duration.HumanDuration(max(p.now.Sub(*t), 0))
}

// count names some things: "1 machine", "3 machines".
func count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}
