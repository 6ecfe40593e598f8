package pagetest

import (
	"bytes"
	"context"
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-rod/rod/lib/proto"

	"ticketing.internal/client"
	"ticketing.internal/cmd/internal/test/rig"
)

// The picture shows the page in this many CSS pixels, each of which has pictureScale pixels a side.
const pictureWidth, pictureScale = 940, 1.5

// TestPicture takes the picture of README.md. It writes the file that PICTURE names, as `make picture` does.
func TestPicture(t *testing.T) {
	l := newLab(t)
	cluster := rig.NewCluster(l, 3)
	cluster.StartAll()
	node := cluster.Leader()
	s := &server{t: t, addr: node.Client, admin: node.Admin}

	const lease = time.Minute
	s.hold("billing-1", lease, "account-7", "invoice-2041")
	s.hold("shop-1", lease, "order-1234")
	s.queue("account-7", "billing-2", "shop-2", "refunds")
	s.queue("order-1234", "shop-3")
	p := l.open(s.admin)
	p.prefer("light")
	check(t, proto.EmulationSetScrollbarsHidden{Hidden: true}.Call(p))
	p.MustSetViewport(pictureWidth, 2000, pictureScale, false)
	work := func(ctx context.Context, _ *client.Leadership) error {
		<-ctx.Done()
		return nil
	}
	for _, name := range numbered("worker-", 3) {
		go s.connect(name).Lead(t.Context(), "scheduler", client.Forever, lease, work)
		p.shows("holders", "scheduler lead worker-1")
	}
	p.shows("queues", `account-7 3 billing-1 \S+ \d\d s .* scheduler lead 2 worker-1 .* order-1234 1 shop-1`)
	p.value(`document.querySelector('#queues a').click()`)
	p.shows("key", `billing-1 .* 1\. billing-2 .* 2\. shop-2 .* 3\. refunds`)
	p.value(`document.activeElement.blur()`)
	p.shows("verdict", "would survive the failure of 1 node")
	path := os.Getenv("PICTURE")
	if verdict := p.value(`$('verdict').innerText`); path != "" && strings.Contains(verdict, "problem") {
		t.Fatalf("take the picture on a quiet machine, because the page says:\n%s", verdict)
	}

	const margin = 8 // This is half of the gap between two cards.
	bottom := p.MustEval(`() => $('queues').parentElement.getBoundingClientRect().bottom`).Num()
	shot, err := p.Screenshot(false, &proto.PageCaptureScreenshot{
		Clip: &proto.PageViewport{Width: pictureWidth, Height: bottom + margin, Scale: 1},
	})
	check(t, err)
	picture := withPalette(t, shot)
	if len(picture) > 64<<10 {
		t.Fatalf("the picture has %d bytes, which is more than 64 KiB", len(picture))
	}
	if path != "" {
		check(t, os.WriteFile(path, picture, 0o600))
	}
}

// withPalette returns a PNG with only its most frequent colours, which makes it much smaller.
func withPalette(t *testing.T, shot []byte) []byte {
	t.Helper()
	full, err := png.Decode(bytes.NewReader(shot))
	check(t, err)
	bounds := full.Bounds()
	counts := map[color.Color]int{}
	for y := range bounds.Dy() {
		for x := range bounds.Dx() {
			counts[full.At(x, y)]++
		}
	}
	palette := slices.SortedFunc(maps.Keys(counts), func(a, b color.Color) int { return counts[b] - counts[a] })
	small := image.NewPaletted(bounds, palette[:min(len(palette), 64)])
	draw.Draw(small, bounds, full, bounds.Min, draw.Src)
	var file bytes.Buffer
	encoder := png.Encoder{CompressionLevel: png.BestCompression}
	check(t, encoder.Encode(&file, small))
	return file.Bytes()
}
