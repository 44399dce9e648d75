package browser

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/performance"
	"github.com/chromedp/chromedp"

	"github.com/linnetmq/linnet/dashboard/internal/manual"
)

// site writes the manual into a folder, as make site does, and returns its address.
func site(t testing.TB) string {
	t.Helper()
	files, err := manual.Files(os.DirFS("../static"))
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, text, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return "file://" + dir + "/"
}

// What people type or paste finds the place that helps, with and without a server.
func TestManualSearch(t *testing.T) {
	t.Parallel()
	for _, place := range []string{startBroker(t).page + "docs/", site(t) + "index.html"} {
		p := openTab(t, place)
		for asked, want := range map[string]string{
			"queues.policy":             "queues.policy",
			"linnet_messages_drop":      "messages_dropped_total{reason}",
			"why are messages dropped?": "Why messages are dropped",
			"tls":                       "TLS and mTLS",
			"password":                  "Password files",
			"kafka bridge":              "Kafka bridge",
			"lets encrypt":              "Automatic certificates (ACME)",
			"0x97":                      "0x97 Quota exceeded (3)",
			"flapping":                  "flapping",
			"flapping detection":        "limits.flapping",
			"store failed":              "store failed",
			`time=2026-12-22T09:12:44Z level=ERROR msg="store failed; operations that need it are not acknowledged until it recovers" err="write /var/lib/linnet/store: no space left on device"`: "store failed",
			`{"level":"WARN","msg":"session queue full; dropping or refusing messages according to queues.policy","client_id":"pump-7","key":"queues.maximum_messages"}`:                          "session queue full",
			"listen tcp :1883: bind: address already in use": "address already in use",
		} {
			p.fill("Search the manual", asked)
			first := p.until("results for "+asked, `all('#results li a')[0]?.innerText`)
			if first != want {
				t.Errorf("%s finds %q first, want %q", asked, first, want)
			}
		}
		p.fill("Search the manual", "")
		p.see("main", "Linnet manual")
	}
}

// A line of the file has a question, and the pages or sections that answer it. As the manual changes, a few pages may drop out of the
// first five results.
func TestManualAnswersQuestions(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/questions.tsv")
	if err != nil {
		t.Fatal(err)
	}
	p := openTab(t, site(t)+"index.html?q=queue")
	p.see("#results", "results")
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	var missed []string
	for _, line := range lines {
		question, pages, _ := strings.Cut(line, "\t")
		found := strings.Fields(p.until("results for "+question, `{
			document.querySelector('header input').value = `+quote(question)+`;
			dispatchEvent(new Event('input'));
			return [...document.querySelectorAll('#results a')].slice(0, 5).map((a) => a.getAttribute('href').replace('.html', '')).join(' ') || 'nothing';
		}`))
		wanted := strings.Fields(pages)
		switch {
		case slices.ContainsFunc(found, func(section string) bool {
			page, _, _ := strings.Cut(section, "#")
			return slices.Contains(wanted, section) || slices.Contains(wanted, page)
		}):
		case strings.Contains(pages, "#"): // a question that names sections must be answered
			t.Errorf("%s finds %v, want one of %v", question, found, wanted)
		default:
			missed = append(missed, fmt.Sprint(question, " finds ", found))
		}
	}
	if 10*len(missed) > len(lines) {
		t.Errorf("%d of %d questions are not answered, want at most 2 in 20:\n%s", len(missed), len(lines), strings.Join(missed, "\n"))
	}
}

// Each key is answered at once. Only the time of the page itself counts, so that a busy
// machine does not matter.
func TestManualSearchIsQuick(t *testing.T) {
	t.Parallel()
	p := openTab(t, site(t)+"index.html")
	const text = "why are messages of a durable session dropped"
	p.until("a page without the index", `!('manual' in globalThis)`)
	p.fill("Search the manual", "queue")
	p.see("#results", "results")
	p.call(performance.Enable, performance.EnableParams{TimeDomain: performance.EnableTimeDomainThreadTicks})
	before := p.busy()
	p.until("results for each key", fmt.Sprintf(`{
		const field = document.querySelector('header input');
		for (let n = 1; n <= %d; n++) {
			field.value = %q.slice(0, n);
			field.dispatchEvent(new Event('input', {bubbles: true}));
			document.body.offsetHeight; // has it laid out
		}
		return all('#results mark').some((e) => e.innerText === 'durable');
	}`, len(text), text))
	if took := (p.busy() - before) / time.Duration(len(text)); took > 50*time.Millisecond {
		t.Errorf("a key takes %v, want 50 ms", took)
	} else {
		t.Logf("a key takes %v", took)
	}
}

// busy returns how long the page has computed.
func (p *tab) busy() time.Duration {
	p.t.Helper()
	var seconds float64
	for _, m := range p.call(performance.GetMetrics, cdp.Empty{}).Metrics {
		if m.Name == "TaskDuration" {
			seconds = m.Value
		}
	}
	return time.Duration(seconds * float64(time.Second))
}

// The keyboard is enough to find a key of the configuration, and to come back.
func TestManualByKeyboard(t *testing.T) {
	t.Parallel()
	p := openTab(t, startBroker(t).page+"docs/tls.html")
	p.see("h1", "TLS")
	p.run(chromedp.KeyEvent("/"), chromedp.KeyEvent("queues.policy\r"))
	p.until("the row of the key", `document.querySelector('tr:target')?.innerText.includes('drop_newest')`)
	p.run(chromedp.Evaluate[chromedp.Void](`history.back()`))
	p.see("#results", "queues.policy")
}

// On a phone no page scrolls sideways, only tables and code within it.
func TestManualOnPhone(t *testing.T) {
	t.Parallel()
	p := openTab(t, site(t)+"index.html")
	pages := strings.Fields(p.until("the navigation", `[...document.querySelectorAll('nav a')].map((a) => a.href).join(' ')`))
	p.run(chromedp.EmulateViewport(360, 740))
	for _, page := range pages {
		// The pages share their frame, and replacing the content is much faster than navigating.
		text, err := os.ReadFile(strings.TrimPrefix(page, "file://"))
		_, content, found := strings.Cut(string(text), "<main")
		if !found {
			t.Fatalf("%s has no content (%v)", page, err)
		}
		p.until(page+" within its width", `{
			document.querySelector('main').outerHTML = `+quote("<main"+content)+`;
			await Promise.all([...document.images].map((image) => image.decode()));
			return document.scrollingElement.scrollWidth <= innerWidth;
		}`)
	}
	p.click("Pages")
	p.click("Password files")
	p.see("h1", "Password and ACL files")
	p.gone("nav", "Password files")
	p.click("Pages")
	p.click("Change or delete users")
	p.gone("nav", "Change or delete users")
}

// Pages of each kind keep nobody out: text, tables, pictures, what was found.
func TestManualForEverybody(t *testing.T) {
	t.Parallel()
	place := site(t)
	for i, page := range []string{"index.html", "troubleshooting.html", "dashboard.html", "index.html?q=queue"} {
		t.Run(page, func(t *testing.T) {
			t.Parallel()
			p := openTab(t, place+page)
			p.theme([]string{"light", "dark"}[i%2])
			p.run(chromedp.EmulateViewport([]int64{360, 1280}[i%2], 800))
			if strings.Contains(page, "?q=") {
				p.see("#results", "results")
			}
			p.accessible(page)
		})
	}
}

func (p *tab) theme(scheme string) {
	p.t.Helper()
	p.call(emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}})
}

// accessible has axe-core look at the page by the rules of WCAG 2.2 AA.
func (p *tab) accessible(what string) {
	p.t.Helper()
	axe, err := os.ReadFile("../npmtest/node_modules/axe-core/axe.min.js")
	if err != nil {
		p.t.Fatalf("%v: run scripts/install-test-needs.sh npm, as make test-all does", err)
	}
	p.run(chromedp.Evaluate[chromedp.Void](string(axe)))
	found := p.until("the findings of axe-core", `(await axe.run({ runOnly: ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa'] })).violations
		.map((v) => v.help + ': ' + v.nodes.slice(0, 3).map((n) => n.html).join(', ')).join('\n') || 'none'`)
	if found != "none" {
		p.t.Errorf("%s: %s", what, found)
	}
}

// The dashboard leads to pages that explain what it shows.
func TestHelp(t *testing.T) {
	t.Parallel()
	p := logIn(t, startBroker(t))
	for _, place := range append(p.pages(), "#/client/nobody") {
		p.open(place)
		p.until("help at "+place, `{
			const [page, place] = named('a', 'Help').getAttribute('href').split('#');
			const answer = await fetch(page);
			return answer.ok && (!place || (await answer.text()).includes('id="' + place + '"'));
		}`)
	}
}
