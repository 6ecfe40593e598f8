//go:build linux

package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

const million = 1_000_000

func memoryRows() []row {
	bothPrograms := func(s system, p places) []side {
		return []side{
			{"alone", s, setup{places: p, alone: true, uncached: true}, (*lab).monitoredMemory},
			{"whole", s, setup{places: p, uncached: true}, (*lab).monitoredMemory},
		}
	}
	return []row{
		{"memory", 5, 1, bothPrograms(oneServer, apart())},
		{"cluster-memory", 3, 1, bothPrograms(threeNodes, places{})},
		{"idle", 1, 1, []side{{"whole", oneServer, setup{uncached: true}, (*lab).idleMemory}}},
		{"held", 1, 1, []side{{"whole", oneServer, setup{full: true, uncached: true}, (*lab).memory}}},
	}
}

func (l *lab) playMemory() { l.playRow(memoryRows()) }

// dropFromPageCache has the next start read the file from the disk, as after a boot. The kernel caches a file in pieces
// of various sizes, and maps each piece whole. Those of a file that the linker has just written add up to 0.7 MB to the
// RSS, and only to the side that was built last.
func dropFromPageCache(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	return errors.Join(file.Sync(), unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED))
}

// monitoredMemory measures the memory under load, first alone and then after 1,000 scrapes during that load.
func (l *lab) monitoredMemory() figures {
	used := l.loadedMemory(3 * time.Second)
	scraped := make(chan error, 1)
	go func() { scraped <- scrape("http://"+l.members[l.leader].extra, times(1000)) }()
	for len(scraped) == 0 {
		l.loadedMemory(time.Second)
	}
	must(<-scraped)
	used.include("scraped", l.loadedMemory(time.Second))
	file, err := os.Stat(l.program())
	must(err)
	if l.nodes == 1 {
		used["file_mb"] = float64(file.Size()) / 1e6
	}
	return used
}

// loadedMemory reads the memory shortly before the end of a load, while its connections are open.
func (l *lab) loadedMemory(d time.Duration) figures {
	load := pipelines(4, 512)
	load.Duration = d
	used := make(chan figures, 1)
	time.AfterFunc(loadSpan(load.Duration), func() { used <- l.memory() }) // The load's warm-up comes on top.
	l.loaded(load)
	return <-used
}

// scrape asks an admin endpoint n times for what a monitor and an operator ask.
func scrape(url string, n int) error {
	client := http.Client{Timeout: 15 * time.Second}
	for range n {
		for _, path := range []string{"/metrics", "/status", "/keys"} {
			response, err := client.Get(url + path)
			if err != nil {
				return err
			}
			_, err = io.Copy(io.Discard, response.Body)
			if err := errors.Join(err, response.Body.Close()); err != nil {
				return err
			}
			if response.StatusCode != http.StatusOK {
				return fmt.Errorf("%s%s answers %s", url, path, response.Status)
			}
		}
	}
	return nil
}

func (l *lab) idleMemory() figures {
	conns, err := l.connect(100 * times(100))
	must(err)
	defer together(len(conns), func(i int) error { return conns[i].Close() })
	return l.memory()
}

// fill acquires a million keys of Ticketing, or in a trial a hundredth of them.
func (l *lab) fill(lease time.Duration) {
	c, err := l.dial(l.addr())
	must(err)
	defer c.Close()
	c.(*ticketing).lease = lease
	for range million / 100 * times(100) / depth {
		must(c.lock(newKeys(depth)))
	}
}
