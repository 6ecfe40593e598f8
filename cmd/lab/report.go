//go:build linux

package main

import (
	"cmp"
	"embed"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"text/template"
)

//go:embed *.tmpl
var templates embed.FS

// write stores the raw data, and the pages that are made of it.
func (all results) write(root string) error {
	files, err := all.render()
	if err := errors.Join(err, os.MkdirAll(filepath.Join(root, filepath.Dir(rawFile)), 0o755)); err != nil {
		return err
	}
	for name, content := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(root, name), []byte(content), 0o644))
	}
	return err
}

// parse returns the templates. They add their plots to the files.
func (all results) parse(files map[string]string) *template.Template {
	return template.Must(template.New("").Funcs(template.FuncMap{
		"table":         all.table,
		"figures":       all.figures,
		"bestToWorst":   all.bestToWorst,
		"measured":      all.measured,
		"machine":       all.machine,
		"systemParts":   systemParts,
		"goroutines":    func() []int { return goroutines },
		"libraries":     func() []library { return libraries },
		"serverSystems": serverSystems,
		"quietSystems":  func() []system { return quietSystems },
		"fastest":       fastest,
		"plot": func(name, figure, title, xLabel string) string {
			file := "comparison/" + name + "-" + figure + ".svg"
			files["docs/reference/"+file] = all.plot(name, figure, title, xLabel)
			return "![" + title + ", by " + xLabel + "](" + file + ")"
		},
	}).ParseFS(templates, "*.tmpl"))
}

// render returns the contents of the files by their names.
func (all results) render() (map[string]string, error) {
	raw, err := all.raw()
	files := map[string]string{rawFile: raw}
	t := all.parse(files)
	for _, page := range []string{"benchmarks", "comparison"} {
		var text strings.Builder
		err = errors.Join(err, t.ExecuteTemplate(&text, page+".tmpl", nil))
		files["docs/reference/"+page+".md"] = text.String()
	}
	return files, err
}

// figures returns medians of the cell "PART NAME N" as columns of a table. The list has spaces between the names of
// the figures. FIGURE/FIGURE is their paired ratio, with its interval and its verdict, and "-" is an empty column.
func (all results) figures(address, list string) string {
	var columns []string
	for figure := range strings.FieldsSeq(list) {
		columns = append(columns, all.column(address, figure))
	}
	return strings.Join(columns, " | ")
}

// bestToWorst returns the range of a figure that figures.widen has kept.
func (all results) bestToWorst(address, figure string) string {
	return strings.Join(slices.Compact([]string{all.column(address, "best_"+figure), all.column(address, figure)}), "–")
}

func (all results) column(address, figure string) string {
	c := all.find(address)
	samples := c.samples(figure)
	middle := median(samples)
	switch {
	case figure == "-":
		return ""
	case len(samples) == 0 && all[strings.Fields(address)[0]].hasFailed():
		return "failed"
	case len(samples) == 0:
		return "not run"
	case c.Stopped != "":
		return fmt.Sprintf("%s at %s", number(middle, 3), number(float64(c.N), 4))
	case !strings.Contains(figure, "/"):
		return number(middle, 3)
	}
	ratio := number(roundRatio(middle, math.Round), 3)
	if i, found := medianInterval(samples); found {
		return fmt.Sprintf("%s (%s) %s", ratio, i, i.verdict(figure))
	}
	return ratio + " (too few runs)"
}

// Title is for the templates, like Figure and Beside.
func (s system) Title() string { return s.title }

// Figure returns the name of the system's figure in a cell that several systems share.
func (s system) Figure(name string) string { return s.name + "_" + name }

// Beside returns two columns: the system's figure, and the ratio to it of Ticketing with the same number of nodes.
func (s system) Beside(name string) string {
	ours := oneServer
	if s.nodes > 1 {
		ours = threeNodes
	}
	if s.name == ours.name {
		return s.Figure(name) + " -"
	}
	return s.Figure(name) + " " + ours.Figure(name) + "/" + s.Figure(name)
}

// table has a row for each system that was measured alone, and has at least so many nodes. A column is
// "HEADING = CELL N FIGURE".
func (all results) table(nodes int, columns ...string) string {
	text := "| |"
	for _, column := range columns {
		text += " " + strings.Split(column, " = ")[0] + " |"
	}
	text += "\n|---|" + strings.Repeat("--:|", len(columns))
	for _, s := range systems {
		if s.nodes < nodes {
			continue
		}
		text += "\n| " + s.title + " |"
		for _, column := range columns {
			words := strings.Fields(strings.Split(column, " = ")[1])
			shown := all.column(s.name+" "+words[0]+" "+words[1], words[2])
			text += " " + cmp.Or(s.whyNot(words[0]), shown) + " |"
		}
	}
	return text
}

// systemParts lists the parts that a table with this number of nodes shows.
func systemParts(nodes int) string {
	var names []string
	for _, s := range systems {
		if s.nodes >= nodes {
			names = append(names, s.name)
		}
	}
	return strings.Join(names, " ")
}

// mixedMachines marks a table whose parts must be measured again, on one machine.
const mixedMachines = "MIXED"

// machine names the machine on which the parts of a table were measured. The list has spaces between their names.
func (all results) machine(list string) string {
	shorten := strings.NewReplacer("(R)", "", "(TM)", "", " Processor", "", " CPU", "", " @", "", " amd64", "")
	partsOn := map[string][]string{}
	for name := range strings.FieldsSeq(list) {
		r, found := all[name]
		if !found {
			continue
		}
		machine := shorten.Replace(r.Machine)
		if r.Scale != 1 {
			machine += fmt.Sprint(", with SCALE=", r.Scale)
		}
		partsOn[machine] = append(partsOn[machine], name)
	}
	machines := slices.Sorted(maps.Keys(partsOn))
	switch len(machines) {
	case 0:
		return "none yet"
	case 1:
		return machines[0]
	}
	text := mixedMachines
	for _, machine := range machines {
		text += fmt.Sprintf("; %s (ONLY=%s)", machine, strings.Join(partsOn[machine], ","))
	}
	return text
}

// measured lists the versions with which a command's parts were measured, and what has failed. It leaves out the dates
// and the commits, which are in the raw data.
func (all results) measured(command string) string {
	var versions, failures []string
	for _, p := range parts() {
		r, found := all[p.name]
		if !found || p.command != command {
			continue
		}
		for version := range strings.SplitSeq(r.Version, ", ") {
			if !strings.HasSuffix(version, ".dirty") { // Such a build stays visible, so that nobody publishes it.
				version, _, _ = strings.Cut(version, "+")
			}
			versions = append(versions, version)
		}
		for _, c := range r.Cells {
			if c.Error != "" {
				failures = append(failures, fmt.Sprintf("- Failed: %s, %s: %s", p.name, c.label(), c.Error))
			}
		}
	}
	slices.Sort(versions)
	lines := []string{"Versions: " + strings.Join(slices.Compact(versions), ", ") + "."}
	return strings.Join(append(lines, failures...), "\n")
}

// printAgreement sets each interval of the comparison's page beside that of an earlier run, and counts the overlaps.
func (all results) printAgreement(out io.Writer, earlier results) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	defer table.Flush()
	var compared, overlapping int
	compare := func(address, list string) string {
		for figure := range strings.FieldsSeq(list) {
			now, foundNow := medianInterval(all.find(address).samples(figure))
			then, foundThen := medianInterval(earlier.find(address).samples(figure))
			if !strings.Contains(figure, "/") || !foundNow || !foundThen {
				continue
			}
			compared++
			agreement := "APART"
			if now.overlaps(then) {
				agreement = "overlap"
				overlapping++
			}
			fmt.Fprintf(table, "%s\t%s\t%s\tpublished: %s\t%s\n", address, all.find(address).resolve(figure),
				all.column(address, figure), earlier.column(address, figure), agreement)
		}
		return ""
	}
	t := earlier.parse(map[string]string{}).Funcs(template.FuncMap{"figures": compare})
	err := t.ExecuteTemplate(io.Discard, "comparison.tmpl", nil)
	if compared > 0 {
		fmt.Fprintf(table, "%d of %d intervals overlap those of the published run\n", overlapping, compared)
	}
	return err
}
