package browser

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/cdproto/target"
	"github.com/chromedp/chromedp"

	testprogram "github.com/linnetmq/linnet/test/program"
)

var (
	program string          // the broker
	browser context.Context // the one for all tests
)

func TestMain(m *testing.M) { os.Exit(run(m)) }

// run builds the broker and starts the browser.
func run(m *testing.M) int {
	fail := func(err error) int {
		_, _ = fmt.Fprintln(os.Stderr, err) // it has no other reader
		return 1
	}
	var err error
	if program, err = testprogram.LinnetPath(); err != nil {
		return fail(err)
	}
	path, err := exec.LookPath("chromium")
	if err != nil {
		return fail(fmt.Errorf("%w: install Debian's package chromium, as make test-all does", err))
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(path), chromedp.NoSandbox, chromedp.StartTimeout(2*patience))
	allocator, stop := chromedp.NewExecAllocator(context.Background(), options...)
	defer stop()
	ctx, cancel := chromedp.NewContext(allocator, quiet...)
	defer cancel()
	if err := chromedp.Do(ctx); err != nil {
		return fail(fmt.Errorf("start the browser: %w", err))
	}
	browser = ctx
	return m.Run()
}

// quiet leaves out what chromedp says about events that it does not know.
var quiet = []chromedp.ContextOption{chromedp.WithErrorf(func(string, ...any) {}), chromedp.WithLogf(func(string, ...any) {})}

// tab is a browser of its own, without cookies of others.
type tab struct {
	context.Context
	t    testing.TB
	mu   sync.Mutex
	said []string // errors that the page caused
}

// openTab opens a page in a new browser profile. Errors in its scripts, and what
// its Content-Security-Policy refuses, fail the test.
func openTab(t testing.TB, url string) *tab {
	t.Helper()
	return openTabFor(t, url, 10*patience) // some tests visit every page
}

// openTabFor is openTab for a test that may take so long.
func openTabFor(t testing.TB, url string, most time.Duration) *tab {
	t.Helper()
	ctx, cancel := chromedp.NewContext(browser, chromedp.WithTargetID(newWindow(t)))
	t.Cleanup(cancel)
	ctx, cancel = context.WithTimeout(ctx, most)
	t.Cleanup(cancel)
	p := &tab{Context: ctx, t: t}
	err := chromedp.Listen(ctx, func(event any) {
		switch e := event.(type) {
		case *runtime.EventExceptionThrown:
			p.note((&chromedp.ExceptionError{ExceptionDetails: e.ExceptionDetails}).Error())
		case *log.EventEntryAdded:
			if e.Entry.Source == log.EntrySourceSecurity {
				p.note(e.Entry.Text)
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	p.call(log.Enable, cdp.Empty{})
	p.run(chromedp.EmulateViewport(1280, 900), chromedp.Navigate(url))
	t.Cleanup(func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		for _, text := range p.said {
			t.Errorf("the page has an error: %s", text)
		}
	})
	return p
}

// newWindow opens an empty one in a profile of its own.
func newWindow(t testing.TB) target.ID {
	t.Helper()
	profile, err := chromedp.CallBrowser(browser, target.CreateBrowserContext, target.CreateBrowserContextParams{DisposeOnDetach: new(true)})
	if err != nil {
		t.Fatal(err)
	}
	window, err := chromedp.CallBrowser(browser, target.CreateTarget, target.CreateTargetParams{URL: "about:blank", BrowserContextID: profile.BrowserContextID, NewWindow: new(true)})
	if err != nil {
		t.Fatal(err)
	}
	return window.TargetID
}

func (p *tab) note(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.said = append(p.said, text)
}

func (p *tab) run(actions ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	if err := chromedp.Do(p, actions...); err != nil {
		p.t.Fatal(err)
	}
}

// get runs an action and returns its value.
func (p *tab) get[T any](action chromedp.Action[T]) T {
	p.t.Helper()
	value, err := chromedp.Run(p, action)
	if err != nil {
		p.t.Fatal(err)
	}
	return value
}

// call sends a command of the DevTools protocol and returns its result.
func (p *tab) call[P, R any](command cdp.Command[P, R], params P) R {
	p.t.Helper()
	result, err := chromedp.Call(p, command, params)
	if err != nil {
		p.t.Fatalf("%s: %v", command.Method, err)
	}
	return result
}

// logIn opens the dashboard of a broker as admin.
func logIn(t testing.TB, b *broker) *tab {
	t.Helper()
	p := openTab(t, b.page)
	p.logInAs("admin", b.secret())
	return p
}

func (p *tab) logInAs(name, password string) {
	p.t.Helper()
	p.fill("Username", name)
	p.fill("Password or API key", password)
	p.click("Log in")
	p.see("header", "Linnet")
}

// helpers are what the functions below call in the page: all elements that fit and
// are visible, one that says a text or has it as its name, and a field by its label.
// front limits a selector to the topmost dialog, and ready leaves out what a running action has locked.
const helpers = `
	const all = (css) => [...document.querySelectorAll(css)].filter((e) => e.checkVisibility());
	const named = (css, text) => all(css).find((e) => e.innerText?.trim() === text || e.getAttribute('aria-label') === text);
	const front = () => (document.querySelector('dialog') ? 'dialog:last-of-type ' : '');
	const ready = (e) => (e?.closest('[inert], [aria-busy]') ? undefined : e);
	const field = (name) => all(front() + ':is(input, select, textarea)').find((e) => e.getAttribute('aria-label') === name ||
		[...e.labels ?? []].some((l) => l.innerText.trim().split('\n')[0] === name));`

// until waits until a JavaScript expression is true, and returns its value.
func (p *tab) until(what, expression string) string {
	p.t.Helper()
	script := fmt.Sprintf(`(async () => {%s
		for (const end = Date.now() + %d; Date.now() < end; await new Promise((next) => setTimeout(next, 25))) {
			const value = await (async () => %s)().catch(() => undefined);
			if (value) return String(value);
		}
		return '';
	})()`, helpers, patience.Milliseconds(), expression)
	for range 3 { // a page that is loaded anew loses the script
		value, err := chromedp.Run(p, chromedp.Evaluate[string](script, chromedp.EvalAwaitPromise))
		if err == nil && value != "" {
			return value
		}
		if err == nil {
			break
		}
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
			p.t.Fatalf("%s: %v", what, err)
		}
	}
	text := p.get(chromedp.Evaluate[string](`location.hash + '\n' + document.body.innerText`))
	p.t.Fatalf("waited in vain for %s on this page:\n%s", what, text)
	return ""
}

// quote makes a JavaScript string.
func quote(text string) string {
	b, _ := json.Marshal(text) // a string has an encoding
	return string(b)
}

// see waits until an element that fits says a text, among others.
func (p *tab) see(css, text string) {
	p.t.Helper()
	p.until(css+" with "+text, fmt.Sprintf(`all(%s).some((e) => e.innerText.includes(%s))`, quote(css), quote(text)))
}

// gone waits until none does.
func (p *tab) gone(css, text string) {
	p.t.Helper()
	p.until(css+" without "+text, fmt.Sprintf(`!all(%s).some((e) => e.innerText.includes(%s))`, quote(css), quote(text)))
}

// click clicks the button or link with a text.
func (p *tab) click(text string) {
	p.t.Helper()
	p.until("a button or link "+text, fmt.Sprintf(`{ const e = ready(named(front() + ':is(button:enabled, a, summary)', %s)); e?.click(); return Boolean(e); }`, quote(text)))
}

// doubleClick clicks twice with the mouse. Between the clicks, it waits for a JavaScript condition.
func (p *tab) doubleClick(text, between string) {
	p.t.Helper()
	var x, y float64
	_, err := fmt.Sscan(p.until("the place of "+text, fmt.Sprintf(`{
		const e = ready(named(front() + 'button', %s));
		e.scrollIntoView({ block: 'center' });
		const box = e.getBoundingClientRect();
		return (box.x + box.width / 2) + ' ' + (box.y + box.height / 2);
	}`, quote(text))), &x, &y)
	noError(p.t, err)
	p.run(chromedp.MouseClickXY(x, y))
	p.until("the effect of the first click", between)
	p.run(chromedp.MouseClickXY(x, y, chromedp.ClickCount(2)))
}

// confirm waits until a dialog lists the effect with a code and a text, and agrees to it.
func (p *tab) confirm(code, text string) {
	p.t.Helper()
	p.see("dialog [data-effect="+code+"]", text)
	p.until("the confirmation", `{ const dialog = all('dialog').at(-1); dialog.querySelector('button.danger').click(); return new Promise((closed) => { dialog.onclose = () => closed(true); }); }`)
}

// has waits until the field with a label has a value.
func (p *tab) has(label, value string) {
	p.t.Helper()
	p.until(label+" with the value "+value, fmt.Sprintf(`field(%s)?.value === %s`, quote(label), quote(value)))
}

// fill writes into the field with a label.
func (p *tab) fill(label, text string) {
	p.t.Helper()
	p.until("a field "+label, fmt.Sprintf(`{
		const e = ready(field(%s));
		if (e?.type === 'checkbox') e.click();
		else if (e) { e.value = %s; e.dispatchEvent(new Event('input', {bubbles: true})); e.dispatchEvent(new Event('change', {bubbles: true})); }
		return Boolean(e);
	}`, quote(label), quote(text)))
}

// pages are the addresses of all that are in the navigation, also of those it does not show now.
func (p *tab) pages() []string {
	p.t.Helper()
	return strings.Fields(p.until("the navigation", `[...document.querySelectorAll('header nav a')].map((e) => e.getAttribute('href')).join(' ')`))
}

// open goes to a page of the dashboard.
func (p *tab) open(hash string) {
	p.t.Helper()
	p.until("the address", fmt.Sprintf(`{ location.hash = %s; return true; }`, quote(hash)))
	p.until("the page", `document.querySelector('main h1')`)
}
