package passwd

import (
	"strings"
	"testing"
)

// The hashes are made with Python's hashlib and hmac of "correct horse".
func TestFormats(t *testing.T) {
	t.Parallel()
	const salted = "869a1fa0609a1d15a5c3eb891428b7a6c8395b2ee10c4762e97ffca0ebe8c0b5"
	key := []byte("secret key")
	for _, tt := range []struct {
		name         string
		format       Format
		stored, salt string
	}{
		{"comqtt 0", Format{Hash: "plain"}, "correct horse", ""},
		{"comqtt 1", Format{Hash: "bcrypt"}, bcryptOther, ""},
		{"comqtt 2", Format{Hash: "md5"}, "3cb4e732631f47e6eb961f34554b7cde", ""},
		{"comqtt 3", Format{Hash: "sha1"}, "2f9e53523b62abc141a2b4d6019d23cba835dbd0", ""},
		{"comqtt 4", Format{Hash: "sha256"}, "4104d36f8da2c254349f85836793ebe029e0c957063a34c91c2e9203187b5631", ""},
		{"comqtt 5", Format{Hash: "sha512"}, "56b698defedb5a435b634afe3320bbaf3fdcd920b6c503a446fc7b7a776b298d479d1ba6a8b617808eb0bf579ce9a95d668347bcab7149085ac93cb27995197b", ""},
		{"comqtt 6", Format{Hash: "hmac-sha1", Key: key}, "9f3a3729c4ada08b038dbbe893e308cc8762cd11", ""},
		{"comqtt 7", Format{Hash: "hmac-sha256", Key: key}, "ff5b8eb1c5d305d0989b2b885c3960dee21a57b934d9102eb42bb3080035321b", ""},
		{"comqtt 8", Format{Hash: "hmac-sha512", Key: key}, "2de3c7eb837e128b5de7ef045ccf0ad11a1a81746bc6efbec166ef7100a3b31bd644bd30879d8bfeecc99dda6b46ee1260f4017d14a6abd72fbbe9afd1323c57", ""},
		{"capitals", Format{Hash: "sha256"}, strings.ToUpper("4104d36f8da2c254349f85836793ebe029e0c957063a34c91c2e9203187b5631"), ""},
		{"a column that is filled up", Format{Hash: "md5"}, "3cb4e732631f47e6eb961f34554b7cde   ", ""},
		{"a salt before", Format{Hash: "sha256"}, salted, "pepper"},
		{"a salt behind", Format{Hash: "sha256", Salted: SaltBehind}, "8a20677826351fcddb2a88d0c11867b9791797798e648b89ac09630c1802cb90", "pepper"},
		{"EMQX's pbkdf2", Format{Hash: "pbkdf2", Rounds: 4096, Digest: "sha256"}, "96717d55a28a83f00fa3415ffc38fc14876b39b7faa9cc9b6fa8b8fc0674dabd", "pepper"},
		{"go-auth's sha512", Format{}, "PBKDF2$sha512$1000$MDEyMzQ1Njc4OWFiY2RlZg==$OM0FAoIqCVK1sWtxDiffVlBejtLa+ks4TP71JiecwuQ=", ""},
		{"go-auth's, salt as text", Format{TextSalt: true}, "PBKDF2$sha512$1000$0123456789abcdef$OM0FAoIqCVK1sWtxDiffVlBejtLa+ks4TP71JiecwuQ=", ""},
		{"go-auth's sha256", Format{Hash: Auto}, "PBKDF2$sha256$1000$MDEyMzQ1Njc4OWFiY2RlZg==$cBg8D2DungRB9k76szThf5ehfyBz991ay6PT8Srwk4M=", ""},
		{"auto, bcrypt", Format{}, bcryptOther, ""},
		{"as Python prints it", Format{Hash: "bcrypt"}, "b'" + bcryptOther + "'", ""},
		{"auto, Mosquitto", Format{}, phcPBKDF2, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			if err := tt.format.Check(); err != nil {
				t.Fatal(err)
			}
			stored, err := tt.format.Read(tt.stored, tt.salt)
			if err != nil {
				t.Fatal(err)
			}
			if !stored.Matches([]byte("correct horse")) {
				t.Error("the password does not match")
			}
			for _, wrong := range []string{"", "correct hors", "correct horse ", tt.stored} {
				if wrong != "correct horse" && stored.Matches([]byte(wrong)) {
					t.Errorf("%q matches", wrong)
				}
			}
			if tt.format.StandIn().Matches([]byte("correct horse")) {
				t.Error("the hash of nobody matches")
			}
		})
	}
}

func TestFormatRefuses(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name   string
		format Format
		stored string
		want   string
	}{
		{"an empty password", Format{Hash: "plain"}, "", "is empty"},
		{"plain text as auto", Format{}, "secret", "does not identify its hash algorithm"},
		{"no digits", Format{Hash: "md5"}, "secret", "not hexadecimal"},
		{"another digest", Format{Hash: "sha1"}, "3cb4e732631f47e6eb961f34554b7cde", "has 16 bytes"},
		{"another bcrypt", Format{Hash: "bcrypt"}, "3cb4e732631f47e6eb961f34554b7cde", "bcrypt"},
		{"a short pbkdf2", Format{Hash: "pbkdf2", Rounds: 1, Digest: "sha1"}, "00", "length is 1"},
		{"go-auth's, cut", Format{}, "PBKDF2$sha512$1000$MDEy", "4 $-separated fields"},
		{"go-auth's, another digest", Format{}, "PBKDF2$md5$1000$MDEy$MDEy", "unsupported pbkdf2 digest"},
		{"go-auth's, for hours", Format{}, "PBKDF2$sha256$99999999$MDEyMzQ1Njc4OWFiY2RlZg==$cBg8D2DungRB9k76szThf5ehfyBz991ay6PT8Srwk4M=", "rounds"},
	} {
		if _, err := tt.format.Read(tt.stored, ""); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q", tt.name, err, tt.want)
		} else if tt.stored != "" && strings.Contains(err.Error(), tt.stored) {
			t.Errorf("%s: the error shows the password: %v", tt.name, err)
		}
	}
	for _, tt := range []struct {
		format Format
		want   string
	}{
		{Format{Hash: "crypt"}, "unknown password hash"},
		{Format{Hash: "hmac-sha1"}, "requires a key"},
		{Format{Hash: "sha1", Key: []byte("k")}, "applies only to"},
		{Format{Hash: "sha1", Salted: "around"}, "use before or behind"},
		{Format{Hash: "pbkdf2", Rounds: 1, Digest: "md5"}, "invalid pbkdf2 digest"},
		{Format{Hash: "pbkdf2", Digest: "sha1"}, "rounds is 0"},
	} {
		if err := tt.format.Check(); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%+v: %v, want %q", tt.format, err, tt.want)
		}
	}
}

func TestWeakFormats(t *testing.T) {
	t.Parallel()
	for _, name := range Formats() {
		f := Format{Hash: name}
		if weak, want := f.Weak() != "", name != Auto && name != "bcrypt" && name != "pbkdf2"; weak != want {
			t.Errorf("%s: weak is %t", name, weak)
		}
	}
}
