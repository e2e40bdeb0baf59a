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
type printer struct {
	strings.Builder

	// width is the number of characters at which text is wrapped.
	width int
	// useColor is true on a terminal, unless NO_COLOR is set or TERM is dumb.
	useColor bool
	now      time.Time
	// isWide lists every machine with its address and Node.
	isWide bool
}

// defaultWidth applies if the output is not a terminal. minWidth is the smallest width at which a table is readable.
const (
	defaultWidth = 120
	minWidth     = 40
)

func (c *Call) newPrinter() *printer {
	p := &printer{width: defaultWidth, now: c.Clock.Now()}
	if fd, ok := terminalFD(c.Out); ok {
		p.useColor = os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
		if w, _, err := term.GetSize(fd); err == nil {
			p.width = max(w, minWidth)
		}
	}
	return p
}

func terminalFD(w io.Writer) (fd int, ok bool) {
	f, ok := unfiltered(w).(*os.File)
	if !ok {
		return 0, false
	}
	return int(f.Fd()), term.IsTerminal(int(f.Fd()))
}

// A color is an ANSI text attribute. Color never carries information that is not also in the text.
type color string

const (
	plain  color = ""
	bold   color = "1"
	faint  color = "2"
	red    color = "31"
	green  color = "32"
	yellow color = "33"
	blue   color = "36"
)

func (p *printer) colorize(i color, text string) string {
	if !p.useColor || i == plain || text == "" {
		return text
	}
	return controlMark + string(i) + "m" + text + controlMark + "0m"
}

// linef writes one line. Line feeds in string arguments become spaces.
func (p *printer) linef(format string, args ...any) {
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
func displayWidth(text string) int {
	return utf8.RuneCountInString(view.EscapeControls(colorCode.ReplaceAllString(text, ""), `\u`))
}

// wrap writes word-wrapped text and indents each line.
func (p *printer) wrap(indent, text string) { p.wrapAfter(indent, indent, text) }

// wrapAfter is like wrap, but starts the first line with prefix.
func (p *printer) wrapAfter(prefix, indent, text string) {
	line := ""
	for word := range strings.FieldsSeq(text) {
		if line != "" && displayWidth(prefix)+displayWidth(line)+1+displayWidth(word) > p.width {
			p.linef("%s%s", prefix, line)
			line, prefix = "", indent
		}
		line = strings.TrimPrefix(line+" "+word, " ")
	}
	if line != "" {
		p.linef("%s%s", prefix, line)
	}
}

// A cell is one table cell.
type cell struct {
	text  string
	color color
}

// table writes rows with aligned columns. A cell that does not fit continues on the next lines, so that no value is lost.
func (p *printer) table(indent string, rows [][]cell) {
	var widths []int
	for _, row := range rows {
		for i, c := range row {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], displayWidth(c.text))
		}
	}
	for _, row := range rows {
		line, margin := indent, indent+"    "
		for i, c := range row {
			if at := displayWidth(line); i > 0 && c.text != "" && at+displayWidth(c.text) > p.width {
				if p.width-at >= minWidth/2 {
					margin = strings.Repeat(" ", at)
				} else {
					p.linef("%s", line)
					line = margin
				}
				p.wrapAfter(line, margin, p.colorize(c.color, joinCells(row[i:])))
				line = ""
				break
			}
			line += p.colorize(c.color, c.text) + strings.Repeat(" ", widths[i]-displayWidth(c.text)+2)
		}
		if line != "" {
			p.linef("%s", line)
		}
	}
}

func joinCells(cells []cell) string {
	var texts []string
	for _, c := range cells {
		texts = append(texts, c.text)
	}
	return strings.Join(texts, " ")
}

// age formats the time since t. It returns an empty string for nil.
func (p *printer) age(t *time.Time) string {
	if t == nil {
		return ""
	}
	return duration.HumanDuration(max(p.now.Sub(*t), 0))
}

// pluralize formats a count with its noun, such as "1 machine" or "3 machines".
func pluralize(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
