package apitypes

// PurgeResult counts the messages that matched a purge.
type PurgeResult struct {
	Removed        int `json:"removed" doc:"Messages that have not been sent, and never will be."`
	Sent           int `json:"sent" doc:"Messages that stay because they are on their way, or may be."`
	Shared         int `json:"shared" doc:"Messages that stay because they belong to a shared subscription."`
	Retained       int `json:"retained" doc:"Messages that stay because they are still retained. Delete the retained messages, and purge again."`
	MayHaveArrived int `json:"may_have_arrived" doc:"Messages that were removed because of the option sent. The client may have them, but they will not be sent again."`
	InBridges      int `json:"in_bridges" doc:"Messages that stay in the queues of MQTT bridges, and will still be forwarded. Only a purge of all sessions counts them."`
	Delayed        int `json:"delayed" doc:"Delayed messages that stay, and will be published when they are due. Only a purge of all sessions counts them."`
}
