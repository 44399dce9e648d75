package restext

// NarrowerFilterWarning is for a consumer group whose new filter does not cover the old one.
const NarrowerFilterWarning = "Queued messages that the new filter does not match will be dead-lettered."

// UnorderedBacklogWarning is for an ordered group that is declared while it is in use. The command line recognizes the text.
const UnorderedBacklogWarning = "Several subscribers have a backlog of this subscription, and those messages cannot be put in order. " +
	"To keep the order, let the subscribers catch up before you declare the group."
