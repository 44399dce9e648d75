package userapi

import (
	"net/http"
	"strings"
	"testing"
)

func TestEditByOldCommand(t *testing.T) {
	t.Parallel()
	const user = `{"username":"u@acme","tenant":"acme","disabled":true,"read_only":true`
	for _, from04 := range []bool{false, true} {
		a := newTestAPI(t, func(api *API) { api.From04 = from04 })
		a.expect("POST /tenants", jsonType, `{"name":"acme"}`, 201, "")
		a.login = "customer"
		a.expect("POST users", jsonType, user+"}", 204, "")
		a.login = ""
		for _, tc := range []struct{ change, want string }{
			{`,"description":"edited"`, `["disabled","read_only"]`},
			{`,"description":"edited"`, `["read_only"]`}, // users disable
		} {
			a.header = http.Header{"User-Agent": {"Go-http-client/1.1"}}
			read := a.do("GET users/u@acme", "", nil)
			if strings.Contains(read.Body.String(), "set_by_tenant") == from04 {
				t.Errorf("from 0.4 %t: %s", from04, read.Body)
			}
			if from04 {
				a.header.Set("If-Match", read.Header().Get("ETag"))
				a.expect("PUT users/u@acme", jsonType, user+tc.change+"}", 204, "")
				a.header = nil
				a.get("users/u@acme", `"set_by_tenant":`+tc.want)
			}
		}
	}
}
