package config

import "time"

// Backups configures the backups of a running broker.
type Backups struct {
	Directory          string
	Interval, Offset   time.Duration
	Keep               int
	MaximumAge         time.Duration // 0: twice Interval
	IncludeKeysAndBans bool

	Archive, AdminsDownloadArchives bool
}

func (b *Backups) keys() Keys {
	return Keys{
		{"directory", with(restart, File(&b.Directory, "")), "Directory for backups, preferably on another disk. Default: backups in the data directory."},
		{"interval", or(Duration(&b.Interval, 0, time.Second, 365*day, time.Second), &b.Interval, "off").defaulting("off"), "Interval between scheduled backups."},
		{"offset", Duration(&b.Offset, 0, 0, 365*day, time.Second), "Time of a scheduled backup within the interval. With an interval of 24h, 3h means 03:00 UTC."},
		{"keep", Number(&b.Keep, 7, 1, 1000), "Number of scheduled backups to keep. Other backups are never deleted automatically."},
		{
			"maximum_age", or(Duration(&b.MaximumAge, 0, time.Second, 730*day, time.Second), &b.MaximumAge, "auto").defaulting("auto"),
			"Age of the last good backup at which an alarm is raised. auto is twice the interval, or no alarm without a schedule.",
		},
		{"include_keys_and_bans", Boolean(&b.IncludeKeysAndBans, false), "Include API keys and bans in backups of only the store."},
		{"archive", Boolean(&b.Archive, true), "Make each scheduled backup an archive of the whole broker, including its configuration and secrets. If false, it has only the store."},
		{
			"admins_download_archives", without(changeable|editable, Boolean(&b.AdminsDownloadArchives, false)), // an admin must not grant it to itself
			"Let all API keys and accounts with the admin scope download archives, and thus all secrets.",
		},
	}
}

func (v *validation) backups() {
	b, engine := &v.c.Backups, v.c.Store.Engine
	switch {
	case b.Interval+b.MaximumAge > 0 && (engine == None || engine == Redis):
		v.add("backups", "the broker cannot make backups with store.engine %s; remove interval and maximum_age", engine)
	case b.Interval > 0 && b.Offset >= b.Interval:
		v.add("backups.offset", "must be shorter than interval")
	case b.MaximumAge > 0 && b.MaximumAge <= b.Interval:
		v.add("backups.maximum_age", "must be longer than interval, or the alarm would be raised before every backup")
	}
}
