package installations

import (
	"context"
	"crypto/ecdsa"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"os"
	"strings"
	"time"

	"github.com/linnetmq/linnet/test/testcert"
)

// validYears is the lifetime of recorded certificates and tokens.
const validYears = 100

func (t *task) authority(context.Context) string {
	dir, ca := t.node.path("certs"), testcert.Authority("Installation CA")
	must(t.t, os.MkdirAll(dir, 0o700))
	ca.Write(dir, "ca")
	ca.Issue(testcert.ForHosts("localhost", "127.0.0.1")).Write(dir, "server")
	return ok
}

// certificate issues a device's certificate, as an outside CA would have done a day ago.
func (t *task) certificate(context.Context) string {
	template := testcert.ForHosts(t.args[0])
	template.Subject.Organization = strings.Fields(t.option("organization"))
	template.NotBefore, template.NotAfter = time.Now().AddDate(0, 0, -1), time.Now().AddDate(validYears, 0, 0)
	t.loadCertificate("ca").Issue(template).Write(t.node.path("certs"), t.args[0])
	return ok
}

func (t *task) loadCertificate(name string) *testcert.Certificate {
	pair, err := tls.LoadX509KeyPair(t.node.path("certs/"+name+".pem"), t.node.path("certs/"+name+".key"))
	must(t.t, err)
	key, isECDSA := pair.PrivateKey.(*ecdsa.PrivateKey)
	if !isECDSA {
		t.t.Fatalf("the key of %s is a %T", name, pair.PrivateKey)
	}
	return &testcert.Certificate{Certificate: pair.Leaf, Key: key}
}

// token writes a JWT that was issued a day ago.
func (t *task) token(context.Context) string {
	claims := map[string]any{"iat": time.Now().AddDate(0, 0, -1).Unix(), "exp": time.Now().AddDate(validYears, 0, 0).Unix()}
	must(t.t, json.Unmarshal([]byte(t.args[1]), &claims))
	payload, err := json.Marshal(claims)
	must(t.t, err)
	encode := base64.RawURLEncoding.EncodeToString
	signed := encode([]byte(`{"alg":"HS256","typ":"JWT"}`)) + "." + encode(payload)
	mac := hmac.New(sha256.New, []byte(t.secret("jwt-secret")))
	mac.Write([]byte(signed))
	writeFile(t.t, t.node.path(t.args[0]), signed+"."+encode(mac.Sum(nil)))
	return ok
}
