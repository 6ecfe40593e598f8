//go:build linux

package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

const rawFile = "docs/reference/comparison/raw.json"

// basePrefix begins the name of a figure of the base. The rest is the name of the figure that is judged against it.
const basePrefix = "base_"

// results are the raw data, by the name of the part.
type results map[string]result

type result struct {
	Version, Date, Machine string
	Scale                  float64
	Cells                  []cell `json:",omitempty"`
}

// A cell is what was measured with N clients, connections or keys.
type cell struct {
	Name    string
	N       int                  `json:",omitempty"`
	Rounds  int                  `json:",omitempty"` // This many runs in a row are slices of one set of processes.
	Figures map[string][]float64 `json:",omitempty"` // Each figure has one value for each run.
	Stopped string               `json:",omitempty"` // Stopped says what ran out before N reached its goal.
	Error   string               `json:",omitempty"`
}

// figures are those of one run.
type figures map[string]float64

// include adds the figures of one of several things that were measured in a run, as NAME_FIGURE.
func (f figures) include(name string, others figures) {
	for figure, value := range others {
		f[name+"_"+figure] = value
	}
}

// of returns some of the figures as those of one of several things, as NAME_FIGURE.
func (f figures) of(name string, wanted ...string) figures {
	named := figures{}
	for _, figure := range wanted {
		named[name+"_"+figure] = f[figure]
	}
	return named
}

func (f figures) asRuns() map[string][]float64 {
	runs := map[string][]float64{}
	for figure, value := range f {
		runs[figure] = []float64{round(value, 4)}
	}
	return runs
}

// add appends the runs of c to those of the same cell.
func (r *result) add(c cell) {
	i := slices.IndexFunc(r.Cells, func(old cell) bool { return old.Name == c.Name && old.N == c.N && old.Error == "" })
	if i < 0 || c.Error != "" {
		c.Figures = maps.Clone(c.Figures)
		r.Cells = append(r.Cells, c)
		return
	}
	for figure, runs := range c.Figures {
		r.Cells[i].Figures[figure] = slices.Concat(r.Cells[i].Figures[figure], runs)
	}
}

func (r result) hasFailed() bool {
	return slices.ContainsFunc(r.Cells, func(c cell) bool { return c.Error != "" })
}

// withoutBase returns what is stored of a result.
func (r result) withoutBase() result {
	r.Cells = slices.Clone(r.Cells)
	for i := range r.Cells {
		kept := maps.Clone(r.Cells[i].Figures)
		maps.DeleteFunc(kept, func(figure string, _ []float64) bool { return strings.HasPrefix(figure, basePrefix) })
		r.Cells[i].Figures = kept
	}
	return r
}

// find returns the cell "PART NAME N", where an N of 0 may be left out. If the cell's scenario stopped before N, it
// returns the cell at which it stopped. A cell that was not measured has no figures.
func (all results) find(address string) cell {
	var part, name string
	var n int
	fmt.Sscan(address, &part, &name, &n)
	for _, c := range all[part].Cells {
		if c.Name == name && c.Error == "" && (c.N == n || c.Stopped != "") {
			return c
		}
	}
	return cell{}
}

// resolve replaces a list of rates, which has commas between the names, by the fastest. In FIGURE/LIST, that is the
// one that gives the lowest ratio.
func (c cell) resolve(figure string) string {
	if !strings.Contains(figure, ",") {
		return figure
	}
	slash := strings.Index(figure, "/")
	above, list := figure[:slash+1], strings.Split(figure[slash+1:], ",")
	speed := func(name string) float64 {
		value := median(c.samples(above + name))
		if above == "" || value == 0 { // A figure that was not measured is 0.
			return value
		}
		return 1 / value
	}
	return above + slices.MaxFunc(list, func(a, b string) int { return cmp.Compare(speed(a), speed(b)) })
}

func (c cell) label() string {
	if c.N == 0 {
		return c.Name
	}
	return fmt.Sprint(c.Name, " ", c.N)
}

// String returns the medians, without those of the base.
func (c cell) String() string {
	if c.Error != "" {
		return c.label() + " FAILED: " + c.Error
	}
	text := c.label() + ":"
	for _, figure := range slices.Sorted(maps.Keys(c.Figures)) {
		if !strings.HasPrefix(figure, basePrefix) {
			text += " " + figure + "=" + number(median(c.Figures[figure]), 3)
		}
	}
	return text
}

func readResults(root string) (results, error) {
	all := results{}
	return all, json.Unmarshal([]byte(cmp.Or(readFile(filepath.Join(root, rawFile)), "{}")), &all)
}

// raw returns the results as JSON, with one line for each cell.
func (all results) raw() (string, error) {
	text, err := json.Marshal(all)
	lines := strings.NewReplacer(`{"Name":`, "\n "+`{"Name":`, `}]},"`, "}]},\n\"")
	return lines.Replace(string(text)) + "\n", err
}

func round(v float64, digits int) float64 {
	v, _ = strconv.ParseFloat(strconv.FormatFloat(v, 'g', digits, 64), 64)
	return v
}

// number rounds to so many digits, and separates thousands.
func number(v float64, digits int) string {
	v = round(v, digits)
	text := strconv.FormatFloat(v, 'f', -1, 64)
	for i := len(strconv.Itoa(int(v))) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}
