package apitypes

// PurgeResult counts the messages that matched the purge of a session.
type PurgeResult struct {
	Removed  int `json:"removed" doc:"Messages that have not been sent, and never will be."`
	Sent     int `json:"sent" doc:"Messages that stay because they are on their way, or may be."`
	Shared   int `json:"shared" doc:"Messages that stay because they belong to a shared subscription."`
	Retained int `json:"retained" doc:"Messages that stay because they are still retained. Delete the retained messages, and purge again."`
}
