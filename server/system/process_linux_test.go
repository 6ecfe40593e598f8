package system

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

func TestOpenFilesAreCountedWithoutGarbage(t *testing.T) {
	for range 200 { // One read of the directory returns fewer entries than this.
		file, err := os.Open(os.DevNull)
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
	}
	listed, err := os.ReadDir("/proc/self/fd")
	if got, want := countOpenFiles(), len(listed)-1; err != nil || got != want {
		t.Errorf("%d open files, want %d (%v)", got, want, err)
	}
	if allocations := testing.AllocsPerRun(5, func() { countOpenFiles() }); allocations > 1 {
		t.Errorf("%v allocations, want only that of the path", allocations)
	}
}

func TestOwnMemoryCountsNoSharedPages(t *testing.T) {
	const size = 32 << 20
	for flag, isOwn := range map[int]bool{unix.MAP_PRIVATE: true, unix.MAP_SHARED: false} {
		before := OwnMemory()
		pages, err := unix.Mmap(-1, 0, size, unix.PROT_READ|unix.PROT_WRITE, flag|unix.MAP_ANON|unix.MAP_POPULATE)
		if err != nil {
			t.Fatal(err)
		}
		after := OwnMemory()
		unix.Munmap(pages)
		if grown := after-before > size/2; grown != isOwn {
			t.Errorf("pages that are own (%v) changed own memory from %d to %d bytes", isOwn, before, after)
		}
	}
}
