package browser

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/linnetmq/linnet/test/need"
)

func TestLiveViewsMarkGapsAndResume(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	publish := func(value string) {
		b.api("POST", "publish", `{"topic":"room","payload":`+quote(`{"ts":1,"temp":`+value+`,"wind":3}`)+`}`, nil)
	}
	p, subscriber := logIn(t, b), logIn(t, b)
	subscriber.open("#/try?filter=room")
	subscriber.click("Subscribe")
	subscriber.see("main", "Waiting for messages")
	p.open("#/topics?topic=room")
	p.see(".detail", "No messages since you opened")
	publish("20")
	publish("21")
	p.see(".chart h2", "Live values: temp")

	hide := func(hidden string) {
		p.until("a change of visibility", `{ Object.defineProperty(document, 'hidden', { value: `+hidden+`, configurable: true }); return document.dispatchEvent(new Event('visibilitychange')); }`)
	}
	hide("true")
	publish("99")
	hide("false")
	p.see(".detail .warn", "Gap from")
	publish("22")
	p.see(".gap", "the page was hidden")

	b.stop()
	p.see(".detail .warn", "Reconnecting")
	subscriber.see("main", "Reconnecting")
	b.start()
	p.see(".detail .warn", "Gap from")
	subscriber.see(".gap", "Gap from")
	publish("23")
	p.until("a line in three parts", `all('.chart path.line')[0].getAttribute('d').split('M').length === 4`)
	subscriber.see(".history", `"temp":23`)

	p.fill("Field of the live chart", "wind")
	p.run(chromedp.Reload())
	p.see(".detail", "No messages since you opened")
	publish("24")
	publish("25")
	p.see(".chart h2", "Live values: wind")
}

func TestPublishBytes(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	p := logIn(t, b)
	p.open("#/try")
	p.fill("Topic", "valve")
	p.fill("Retain", "")
	expect := func(want string) {
		t.Helper()
		p.click("Publish")
		p.see("main", "Published at")
		var m struct {
			Payload string
			Bytes   []byte `json:"payload_base64"`
		}
		if b.api("GET", "retained/message?topic=valve", "", &m); m.Payload+string(m.Bytes) != want {
			t.Errorf("got %+v, want %q", m, want)
		}
	}
	for _, tt := range []struct{ format, text, want string }{{"crlf", "AT\n", "AT\r\n"}, {"base64", "AP8N", "\x00\xff\r"}, {"hex", "0x01 fe0d", "\x01\xfe\r"}} {
		p.fill("Format", tt.format)
		p.fill("Message", tt.text)
		expect(tt.want)
	}
	p.fill("Message", "1 2")
	p.click("Publish")
	p.see(".notices", "not valid hex")

	file := filepath.Join(t.TempDir(), "firmware")
	noError(t, os.WriteFile(file, []byte("\xff\x00\r\n"), 0o600))
	p.fill("Format", "file")
	p.run(chromedp.SetUploadFiles(chromedp.CSS("input[type=file]"), []string{file}))
	expect("\xff\x00\r\n")

	p.open("#/topics?topic=door")
	p.click("Publish to this topic")
	p.has("Topic", "door")
	p.until("nothing of the last message", `field('Message').value === '' && !field('Retain').checked`)
}

// example returns the command that runs the displayed example for mosquitto_pub.
func (p *tab) example(dir string, replace ...string) *exec.Cmd {
	p.t.Helper()
	need.Program(p.t, "mosquitto_pub")
	command := exec.CommandContext(p.t.Context(), "sh", "-c", "exec "+strings.NewReplacer(replace...).Replace(p.until("the command", `all('.snippet pre').at(-1).innerText`)))
	command.Dir, command.WaitDelay = dir, time.Second
	return command
}
