package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"
)

// faint is a script that lists texts with a contrast below 4.5 (WCAG 2.2, 1.4.3), in both
// themes: as they are, and with everything under the mouse, pressed and focused, and with
// buttons disabled. axe-core sees one state, and leaves out what is disabled.
const faint = `{
	const light = (css) => {
		const [r, g, b] = css.match(/[\d.]+/g).map((n) => n / 255).map((c) => (c <= 0.04045 ? c / 12.92 : ((c + 0.055) / 1.055) ** 2.4));
		return 0.2126 * r + 0.7152 * g + 0.0722 * b + 0.05;
	};
	const ground = (e) => { const c = getComputedStyle(e).backgroundColor; return c.startsWith('rgba') ? ground(e.parentElement) : c; };
	const texts = all('body *').filter((e) => [...e.childNodes].some((n) => n.nodeType === Node.TEXT_NODE && n.data.trim()) && !e.closest('svg, .hidden'));
	const rules = [...document.styleSheets[0].cssRules].filter((r) => r.selectorText).map((r) => [r, r.selectorText]);
	const found = new Set(texts.length > 0 ? [] : ['there is no text']);
	const theme = document.documentElement.style.colorScheme;
	for (const state of [':none', ':hover', ':active', ':focus-visible', ':disabled']) {
		for (const [rule, selector] of rules) {
			let forced = selector.replaceAll(state, ':not(.never)');
			if (state === ':disabled') forced = forced.replaceAll(':enabled', '.never');
			if (forced !== rule.selectorText) rule.selectorText = forced;
		}
		for (const scheme of ['light', 'dark']) {
			document.documentElement.style.colorScheme = scheme;
			for (const e of texts) {
				const pair = [light(getComputedStyle(e).color), light(ground(e))];
				const contrast = Math.max(...pair) / Math.min(...pair);
				if (!(contrast >= 4.5)) found.add([scheme, state, e.localName, e.className, contrast.toFixed(2)].join(' '));
			}
		}
	}
	for (const [rule, selector] of rules) rule.selectorText = selector;
	document.documentElement.style.colorScheme = theme;
	return [...found].join('\n') || 'none';
}`

// readable looks at the contrast of all that is shown, in every state.
func (p *tab) readable(what string) {
	p.t.Helper()
	if found := p.until("contrasts", faint); found != "none" {
		p.t.Errorf("%s has too little contrast:\n%s", what, found)
	}
}

// What comes at 20 kB/s before the form is there takes less than two seconds. Bytes are counted, since
// times say little on a busy machine; TestSlowLine takes the time.
func TestLoginFormIsSmall(t *testing.T) {
	t.Parallel()
	p := openTab(t, startBroker(t).page)
	p.see("main", "Password")
	p.readable("the login form")
	size := p.until("what was loaded", `{
		const all = [...performance.getEntriesByType('navigation'), ...performance.getEntriesByType('resource')];
		const asked = all.find((e) => e.name.endsWith('/login')).responseEnd;
		return all.filter((e) => e.startTime < asked).reduce((sum, e) => sum + e.transferSize, 0);
	}`)
	var n int
	if _, err := fmt.Sscan(size, &n); err != nil || n > 22_000 {
		t.Errorf("the form needs %s bytes, want 22,000 at most", size)
	}
}

// A page whose scripts did not come says so.
func TestLoadingBreaks(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	p := openTab(t, "about:blank")
	p.call(network.SetBlockedURLs, network.SetBlockedURLsParams{URLPatterns: []*network.BlockPattern{{URLPattern: "*://*:*/*/chart.js", Block: true}}})
	p.run(chromedp.Navigate(b.page))
	p.fill("Password or API key", b.secret())
	p.click("Log in")
	p.see("[role=alert]", "The connection was lost")
	p.call(network.SetBlockedURLs, network.SetBlockedURLsParams{URLPatterns: []*network.BlockPattern{}})
	p.click("Reload page")
	p.see("nav", "Overview")
}

// A topic far down the tree is shown where one looks, and a long one leaves the page short.
func TestTopicIsInSight(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	var messages []string
	for i := range 80 {
		messages = append(messages, fmt.Sprintf(`{"topic":"room-%02d","payload":"on","retain":true}`, i))
	}
	messages = append(messages, `{"topic":"`+strings.Repeat("x", 60_000)+`","payload":"long","retain":true}`)
	b.api("POST", "publish/bulk", `{"messages":[`+strings.Join(messages, ",")+`]}`, nil)
	p := logIn(t, b)
	const inSight = `((e) => e?.checkVisibility() && e.getBoundingClientRect().top >= 0 && e.getBoundingClientRect().bottom <= innerHeight)`
	for _, width := range []int64{1280, 390} {
		p.run(chromedp.EmulateViewport(width, 800))
		p.open(fmt.Sprintf("#/topics?%d", width))
		p.until("a topic far down", `{ const e = named('button', 'room-70'); e?.scrollIntoView({ block: 'center' }); e?.click(); return Boolean(e); }`)
		p.until("its message in sight", inSight+`(all('.detail .payload').find((e) => e.innerText === 'on'))`)
		p.readable("a chosen topic")
	}
	p.click("← All topics")
	p.until("the same place in the tree", inSight+`(named('button', 'room-70'))`)
	p.until("the long topic", `{ const e = all('button').find((e) => e.innerText.startsWith('xxx')); e?.click(); return Boolean(e); }`)
	p.see(".detail", "too long")
	p.until("a short page", `document.body.scrollHeight < 2 * innerHeight && document.body.scrollWidth <= innerWidth`)
}
