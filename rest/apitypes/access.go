package apitypes

// AccessAnswer is the ACL's decision on an AccessQuestion.
type AccessAnswer struct {
	Decision string       `json:"decision" enum:"allow,deny,pass" doc:"pass means that the result depends on the password."`
	Rule     string       `json:"rule" doc:"The ACL rule that determined the result."`
	Narrower bool         `json:"narrower" doc:"Whether an ACL rule denies some of the topics that the filter matches. Messages on those topics are not delivered."`
	Steps    []AccessStep `json:"steps" nullable:"false" doc:"The ACL rules that were evaluated, in order. The last one determined the result."`
}

// AccessStep is one ACL rule that was evaluated.
type AccessStep struct {
	Rule     string `json:"rule" doc:"The location of the ACL rule." example:"acl.conf:12"`
	Text     string `json:"text" doc:"The text of the ACL rule."`
	Decision string `json:"decision" enum:"allow,deny,pass"`
	Why      string `json:"why"`
}
