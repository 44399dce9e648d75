package rest

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/topics"
)

type curveInput struct {
	PeriodInput
	Topic  string `query:"topic" required:"true" minLength:"1" maxLength:"65535"`
	Field  string `query:"field" maxLength:"1000" doc:"One of the names in the response's fields. Default: the first numeric field found."`
	Points int    `query:"points" minimum:"2" maximum:"5000" default:"500" doc:"The number of intervals to divide the period into, starting at the first message."`
}

// curveView is the time series of one numeric field.
type curveView struct {
	Field    string       `json:"field" doc:"The field that the points represent."`
	Fields   []string     `json:"fields" nullable:"false" doc:"Up to 100 numeric fields found in the payloads, as JSON paths such as engine.temp. \".\" stands for a payload that is itself a number."`
	Messages int          `json:"messages" doc:"The number of messages in the period, including those without the field."`
	Points   []curvePoint `json:"points" nullable:"false" doc:"One point for each interval in which the field occurs, oldest first."`
}

type curvePoint struct {
	At       time.Time `json:"at" doc:"The time of the first message in the interval."`
	Mean     float64   `json:"mean"`
	Minimum  float64   `json:"minimum"`
	Maximum  float64   `json:"maximum"`
	Messages int       `json:"messages"`
}

// Limits on the search for numbers in payloads.
const (
	curveFields      = 100
	curveFieldLength = 1000
	curvePayload     = 64 << 10
)

func (api *historyAPI) getHistoryCurve(ctx context.Context, in *curveInput) (*body[curveView], error) {
	if err := topics.ValidName(in.Topic); err != nil {
		return nil, huma.Error422UnprocessableEntity("topic: " + err.Error())
	}
	q, err := in.query(viewOf(ctx).fullTopic(in.Topic), time.Now())
	if err != nil {
		return nil, err
	}
	if !viewOf(ctx).mayRead(q.Filter) {
		return nil, errReserved(in.Topic)
	}
	c := curve{Field: in.Field, Fields: []string{}, Points: []curvePoint{}, parts: in.Points, end: cmp.Or(q.To, time.Now())}
	err = api.server.ReadMessageHistory(ctx, q, func(m *mqtt.HistoryMessage) bool {
		c.Messages++
		eachNumber(api.valueOf(m), "", func(field string, n float64) { c.add(m.At, field, n) })
		return true
	})
	return respond(c.curveView), problemOf(err)
}

// valueOf decodes a payload as JSON or in the binary format of its topic. It returns nil if neither works.
func (api *historyAPI) valueOf(m *mqtt.HistoryMessage) (value any) {
	text := m.Payload
	if len(text) > curvePayload {
		return nil
	}
	if api.payloads != nil {
		properties, _ := m.Properties()
		p := encodedPayload{Topic: m.Topic, ContentType: properties.ContentType, PayloadBase64: text, At: m.At, FromHistory: true}
		if format, decoded, err := preview(api.payloads, &p); format != "" && err == nil {
			text = decoded
		}
	}
	if json.Unmarshal(text, &value) != nil {
		return nil
	}
	return value
}

// eachNumber calls f for each number in a decoded JSON value, in the order of their paths.
func eachNumber(value any, path string, f func(field string, n float64)) {
	if len(path) > curveFieldLength {
		return
	}
	below := path
	if path != "" {
		below += "."
	}
	switch value := value.(type) {
	case float64:
		f(cmp.Or(path, "."), value)
	case []any:
		for i, element := range value {
			eachNumber(element, below+strconv.Itoa(i), f)
		}
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(value)) {
			eachNumber(value[name], below+name, f)
		}
	}
}

// curve accumulates the points of a curveView.
type curve struct {
	curveView
	parts int
	end   time.Time
	step  time.Duration
}

func (c *curve) add(at time.Time, field string, n float64) {
	if len(c.Fields) < curveFields && !slices.Contains(c.Fields, field) {
		c.Fields = append(c.Fields, field)
	}
	if c.Field = cmp.Or(c.Field, field); field != c.Field {
		return
	}
	if len(c.Points) == 0 {
		c.step = max(time.Microsecond, c.end.Sub(at)/time.Duration(c.parts))
	}
	if last := len(c.Points) - 1; last < 0 || at.Sub(c.Points[last].At) >= c.step && len(c.Points) < c.parts {
		c.Points = append(c.Points, curvePoint{At: at, Minimum: n, Maximum: n})
	}
	p := &c.Points[len(c.Points)-1]
	p.Messages++
	p.Mean += n/float64(p.Messages) - p.Mean/float64(p.Messages) // a running mean, because a sum could overflow
	p.Minimum, p.Maximum = min(p.Minimum, n), max(p.Maximum, n)
}
