package serve

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestListAndWhyShowTheSameFacts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const why, problems = "GET /why?topic=plant/1&client_id=", "GET /clients?problem=true"
		s := newSite(t, "")
		s.call(problems, "", `"total":0`)
		s.connectAll()
		s.subscribe(s.devices[0], "plant/#", 0)
		s.wait(time.Minute)
		s.devices[9].Close()
		s.wait(time.Minute)
		for range 3 {
			s.publish(s.devices[1], "secret/1", reading)
			s.login(50, "a-new-device", "app", "typo")
		}
		s.call(problems+"&limit=1", "", `"client_id":"d9"`)
		s.call(problems+"&limit=2", "", `"client_id":"d1"`)
		s.call(problems, "", `"status":"Wrong password","last_remote":"192.0.2.50:1","only_refused":true`)
		s.call(why+"d0&publisher=d1", "", `the publisher was denied \"secret/1\"`)
		s.call(why+"d0&publisher=d9", "", "has not returned")
		s.call(why+"d9", "", "has not returned")
		s.moveToAPI("d9")
		s.call("DELETE /users/d9", "", "204")
		s.call(problems, "", `"total":2`)
		s.call(why+"d9", "", "Access removed")
	})
}

func TestRetiringLocksOutNoOtherClientUnasked(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const retire, deletion = "POST /clients/durable/retirement", `{"user":"delete","username":"app"`
		s := newSite(t, "")
		s.moveToAPI("app")
		s.call("GET /clients/durable/retirement", "", "404")
		s.app("durable")
		s.login(50, "impostor", "app", "guess")
		s.call("POST /clients/impostor/retirement", deletion+"}", "409")
		s.call("GET /clients/durable/retirement", "", `"user_actions":["delete","keep"]`)
		s.app("script").Disconnect(0) // it is only in the connection log
		s.wait(time.Second)
		s.call(retire, deletion+"}", "other clients share the user")
		s.call(retire, `{"user":"delete","username":"d0","lock_out_others":true}`, "409")
		s.call(retire, deletion+`,"lock_out_others":true}`, "204")
		s.app("durable")
		s.call("GET /clients/durable?recent=true", "", "404")
	})
}
