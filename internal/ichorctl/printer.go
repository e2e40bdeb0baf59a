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

// A printer formats text for a terminal.
type paper struct {
	strings.Builder

	// width is the number of characters at which text is wrapped.
	width int
	// useColor is true on a terminal, unless NO_COLOR is set or TERM is dumb.
	colours bool
	now     time.Time
}

// defaultWidth applies if the output is not a terminal. minWidth is the smallest width at which a table is readable.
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

// A color is an ANSI text attribute. Color never carries information that is not also in the text.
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

// colorCode matches the sequences that colorize adds.
var colorCode = regexp.MustCompile(controlMark + `\d+m`)

// displayWidth returns the number of columns that text occupies in the output.
func columns(text string) int {
	return utf8.RuneCountInString(view.EscapeControls(colorCode.ReplaceAllString(text, ""), `\u`))
}

// wrap writes word-wrapped text and indents each line.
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

// A cell is one table cell.
type cell struct {
	text string
	ink  ink
}

// table writes rows with aligned columns. It omits trailing columns that exceed the width.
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

// age formats the time since t. It returns an empty string for nil.
func (p *paper) ago(t *time.Time) string {
	if t == nil {
		return ""
	}
	return duration.HumanDuration(max(p.now.Sub(*t), 0))
}

// pluralize formats a count with its noun, such as "1 machine" or "3 machines".
func count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
