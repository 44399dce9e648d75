package source_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/hooks/source"
)

func TestValuesOfRequests(t *testing.T) {
	t.Parallel()
	const (
		form      = "Content-Type: application/x-www-form-urlencoded"
		multipart = "Content-Type: multipart/form-data; boundary=x"
		both      = "${query.v}|${form.v}"
	)
	many := strings.Repeat("a=1&", 10_000) + "v=2"
	for _, tt := range []struct{ template, query, body, header, answer, want string }{
		{both, "v=a;b", "v=c;d", form, "200", "a;b|c;d"},
		{both, "v=50%", "v=5%+a%zz%4%41", form, "200", "50%|5% a%zz%4A"},
		{both, "&%76=a=b%2B", "x&v=%ff", form, "200", "a=b+|\xff"},
		{both, "V=1&v=2", "v=3&V=4&v=5", form, "200", "1|3"},
		{"${header.Host}", "", "", "", "200", "example.com"},
		{both, many, "", "", "422 the query string or form has more than 10,000 parameters", ""},
		{"${hex(form.v)}", "", many, form, "422 the query string or form has more than 10,000 parameters", ""},
		{both, "", "--x--", multipart, "422 multipart forms are not supported", ""},
		{"${query.v}", "v=1", many, form, "200", "1"},
		{"", "", "--x--", multipart, "200", "--x--"},
	} {
		synctest.Test(t, func(t *testing.T) {
			o := withKey("")
			o.MaximumSize = 0
			s, _, c := receiving(t, nil, source.Options{Topic: "a", Payload: tt.template}, o)
			if got := post(s, tt.query, tt.body, login, tt.header); !strings.HasPrefix(got, tt.answer) {
				t.Fatalf("%.40s %.40s: have %s, want %s", tt.query, tt.body, got, tt.answer)
			}
			if tt.answer == "200" {
				if got := string(c.Message().Payload); got != tt.want {
					t.Errorf("%.40s %.40s: have %q, want %q", tt.query, tt.body, got, tt.want)
				}
			} else if st := s.Status(); st.Refused != 1 || st.Received != 0 {
				t.Errorf("%.40s %.40s: %+v", tt.query, tt.body, st)
			}
		})
	}
}
