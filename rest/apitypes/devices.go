package apitypes

import "time"

// The kinds of ClientProblem, most severe first.
const (
	ProblemLost     = "lost"
	ProblemRefused  = "refused"
	ProblemFlapping = "flapping"
	ProblemDenied   = "denied"
	ProblemDropping = "dropping"
)

// ClientProblem describes why a client needs attention.
type ClientProblem struct {
	Kind  string    `json:"kind" enum:"refused,flapping,lost,denied,dropping" doc:"refused: its logins fail. flapping: it keeps losing its connection. lost: it has not returned after losing a lasting connection. denied: its publishes or subscriptions are refused. dropping: its messages are dropped."`
	Text  string    `json:"text" example:"refused 12 times: bad user name or password"`
	Topic string    `json:"topic,omitzero" doc:"The topic or filter that was refused last."`
	At    time.Time `json:"at" doc:"When it last occurred."`
}
