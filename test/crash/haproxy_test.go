package crash

import (
	"os"
	"strings"
	"testing"
)

func TestProxySettingsAreThoseOfTheManual(t *testing.T) {
	manual, err := os.ReadFile("../../docs/guides/proxy.md")
	if err != nil || !strings.Contains(strings.ReplaceAll(string(manual), "\r", ""), proxySettings+"    server ") {
		t.Errorf("update proxySettings from the manual (%v)", err)
	}
}
