package browser

import (
	"bytes"
	"flag"
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/chromedp/chromedp"
)

var pictures = flag.String("pictures", "", "write the pictures of docs/guides/dashboard.md to this folder")

// largestPicture keeps the documentation small, and the program, which has it.
const largestPicture = 60 << 10

// TestPictures makes the pictures of the documentation, and without a folder for
// them sees that it can.
func TestPictures(t *testing.T) {
	t.Parallel()
	dir := *pictures
	if dir == "" {
		dir = t.TempDir()
	}
	b := startBroker(t, "--config", configured(t, quickLag+greenhouseRules))
	g := &Greenhouse{url: b.urls[0], stop: make(chan struct{})}
	t.Cleanup(g.Close)
	if err := g.addHealthyClients(t.Context()); err != nil {
		t.Fatal(err)
	}
	p := logIn(t, b)
	for _, picture := range []struct {
		name, place, scheme string
		width, height       int64
		ready               func()
	}{
		{"overview", "#/overview", "light", 1280, 860, func() {
			p.see("main", "historian")
			if *pictures != "" {
				p.see(".state", "Healthy")
				p.until("half a minute of figures", `document.querySelector('.chart path')?.getAttribute('d').split('L').length > 25`)
			}
		}},
		{"client", "#/client/" + slowClient, "light", 1280, 800, func() {
			p.see("main", "10 of 10")
			p.see("main", `"battery"`)
		}},
		{"topics", "#/topics?topic=greenhouse/2/climate/temperature", "dark", 1280, 800, func() {
			p.see("main", "display-entrance")
			p.until("values", `all('.history li').length > 30 && all('td code').length > 2`)
			if *pictures != "" {
				p.see(".tree", "KiB")
			}
		}},
		{"why", "#/why?client=truck-12&topic=greenhouse/1/climate/light", "light", 1280, 540, func() { p.see("main", "The message would not be delivered.") }},
		{"rules", "#/rules", "light", 1280, 800, func() {
			p.see(".examples", "passed")
			p.until("an open message", `{ const e = all('.examples summary').find((e) => e.innerText.includes('passed') && e.innerText.includes('climate')); e?.click(); return Boolean(e); }`)
			p.click("Test this message")
			p.see(".outcomes", "hot passed")
		}},
		{"rule", "#/rule/hot", "light", 1280, 566, func() {
			p.until("an open message", `{ const e = all('.examples summary').slice(1, 6).find((e) => e.innerText.includes('passed')); e?.click(); return Boolean(e); }`)
		}},
		{"phone", "#/overview", "dark", 390, 688, func() { p.see(".state", slowClient) }},
		// This one is last, because every later page would mention its unsaved changes.
		{"bridge", "#/bridge?filter=greenhouse/%2B/climate/temperature", "light", 1280, 750, func() {
			p.fill("Target", "sql")
			p.fill("Statement", "INSERT INTO readings (at, house, temp)\nVALUES (${at}, ${topic[1]}, ${payload.temp})")
			p.see(".output", "NULL)")
		}},
	} {
		p.run(chromedp.EmulateViewport(picture.width, picture.height))
		p.theme(picture.scheme)
		p.open(picture.place)
		picture.ready()
		if size := p.photograph(dir, picture.name); size > largestPicture {
			t.Errorf("%s has %d bytes, want %d at most", picture.name, size, largestPicture)
		}
		if picture.name == "overview" { // the other pictures show how to find a problem
			if err := g.addSlowClient(t.Context()); err != nil {
				t.Fatal(err)
			}
			p.see(".state", slowClient)
		}
	}
}

// photograph writes a picture of the window into a folder, and returns its size.
func (p *tab) photograph(dir, name string) int {
	p.t.Helper()
	taken := shrink(p.t, p.get(chromedp.CaptureScreenshot()))
	if err := os.WriteFile(filepath.Join(dir, name+".png"), taken, 0o644); err != nil {
		p.t.Fatal(err)
	}
	return len(taken)
}

// shrink gives a picture 256 colours, for a third of the bytes: those that it has most of,
// and that differ.
func shrink(t testing.TB, picture []byte) []byte {
	t.Helper()
	whole, err := png.Decode(bytes.NewReader(picture))
	if err != nil {
		t.Fatal(err)
	}
	area := whole.Bounds()
	count := map[color.Color]int{}
	for y := range area.Dy() {
		for x := range area.Dx() {
			count[whole.At(x, y)]++
		}
	}
	var colours color.Palette
	for _, c := range slices.SortedFunc(maps.Keys(count), func(a, b color.Color) int { return count[b] - count[a] }) {
		if len(colours) < 256 && (len(colours) == 0 || distance(c, colours.Convert(c)) > 6) {
			colours = append(colours, c)
		}
	}
	small := image.NewPaletted(area, colours)
	draw.Draw(small, area, whole, area.Min, draw.Src)
	var out bytes.Buffer
	if err := (&png.Encoder{CompressionLevel: png.BestCompression}).Encode(&out, small); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// distance is how far two colours are apart, of 255.
func distance(a, b color.Color) int {
	r, g, bl, _ := a.RGBA()
	r2, g2, bl2, _ := b.RGBA()
	apart := func(x, y uint32) int { return int(max(x, y)-min(x, y)) >> 8 }
	return max(apart(r, r2), apart(g, g2), apart(bl, bl2))
}
