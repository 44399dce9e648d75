package source

import (
	"errors"
	"mime"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// maximumParameters bounds the memory for a query or a form, which is read before its signature is checked.
const maximumParameters = 10_000

var (
	errParameters = errors.New("the query string or form has more than 10,000 parameters; send them as JSON")
	errMultipart  = errors.New("multipart forms are not supported; send the form as application/x-www-form-urlencoded")

	formPlaceholder = regexp.MustCompile(`\$\{(\w+\(\s*)?form[.[]`)
)

// recordOf returns the record for a request. With an error the record lacks values that were sent, and
// serves only to check the signature.
func (rc *Receiver) recordOf(r *http.Request, body []byte) (record *Record, err error) {
	record = &Record{Payload: body, At: time.Now()}
	for name, values := range r.Header {
		if len(values) > 0 {
			record.add("header.", name, values[0])
		}
	}
	record.add("header.", "Host", r.Host) // net/http removes it from Header
	if err := record.addParameters("query.", r.URL.RawQuery); err != nil {
		return record, err
	}
	switch kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); kind {
	case "application/x-www-form-urlencoded":
		err = record.addParameters("form.", string(body))
	case "multipart/form-data":
		err = errMultipart
	}
	if o := &rc.in.translator.options; err != nil && (formPlaceholder.MatchString(o.Topic) || formPlaceholder.MatchString(o.Payload)) {
		return record, err
	}
	return record, nil
}

func (r *Record) add(prefix, name, value string) {
	r.Values = append(r.Values, packets.UserProperty{Key: prefix + strings.ToLower(name), Value: value})
}

// addParameters adds the values of a query or a form in their order. It parses them as browsers do (WHATWG URL
// Standard, section 5.1), because net/url drops a value that has a semicolon or a stray percent sign.
func (r *Record) addParameters(prefix, text string) error {
	if strings.Count(text, "&") >= maximumParameters {
		return errParameters
	}
	for pair := range strings.SplitSeq(text, "&") {
		if name, value, _ := strings.Cut(pair, "="); name != "" {
			r.add(prefix, unescape(name), unescape(value))
		}
	}
	return nil
}

// unescape decodes '+' and %XX. Any other percent sign stands for itself.
func unescape(text string) string {
	if !strings.ContainsAny(text, "+%") {
		return text
	}
	plain := make([]byte, 0, len(text))
	for i := 0; i < len(text); i++ {
		b := text[i]
		if b == '+' {
			b = ' '
		} else if b == '%' && i+2 < len(text) {
			if n, err := strconv.ParseUint(text[i+1:i+3], 16, 8); err == nil {
				b, i = byte(n), i+2
			}
		}
		plain = append(plain, b)
	}
	return string(plain)
}
