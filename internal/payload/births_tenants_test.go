package payload

import (
	"fmt"
	"testing"
	"time"
)

func TestLargestTenantLosesBirthsFirst(t *testing.T) {
	t.Parallel()
	s := &Births{limit: 20 * birthOverhead}
	s.EnableTenants()
	record := func(topic string) { s.Record(Arrival{Topic: topic, Payload: []byte{8, 1}, At: time.Now()}) }
	record("small/spBv1.0/g/NBIRTH/n")
	for i := range 100 {
		record(fmt.Sprint("large/spBv1.0/g/NBIRTH/", i))
	}
	if !s.Has("small/spBv1.0/g/NDATA/n") || s.Has("large/spBv1.0/g/NDATA/0") || s.SizeOfTenant("small")+s.SizeOfTenant("large") != s.Stats().Bytes {
		t.Errorf("small has %d bytes, and large has %d: %+v", s.SizeOfTenant("small"), s.SizeOfTenant("large"), s.Stats())
	}
}
