package upgradecheck

// items has a row for each entry under "Action required" in the changelog's newest section, unless "config check" always warns
// about it. One row may stand for all that concern only a rollback, a deployment tool or another program.
var items []item
