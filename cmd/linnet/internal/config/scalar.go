package config

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/internal/bytesize"
)

// errNotAllowed says that a string is not what Scalar.want describes.
var errNotAllowed = errors.New("not allowed")

// AnyText holds any text; want describes it.
func AnyText(p *string, def, want string) *Scalar {
	return &Scalar{
		typeName: "text", want: want, def: def,
		read:   func(text string) error { *p = text; return nil },
		write:  func() string { return *p },
		schema: func() schema { return schema{"type": "string"} },
	}
}

// File holds the name of a file or directory.
func File(p *string, def string) *Scalar {
	s := AnyText(p, def, "a path")
	s.typeName = "path"
	return s
}

// Checked holds a string that passes check, if there is one.
func Checked(p *string, def, want string, check func(string) error) *Scalar {
	s := AnyText(p, def, want)
	s.read = func(text string) error {
		if text != "" && check != nil && check(text) != nil {
			return errNotAllowed
		}
		*p = text
		return nil
	}
	return s
}

// synonyms are common alternatives to the words of a Choice.
var synonyms = map[string]string{"warning": "warn"}

// Choice holds one of the given words, which may be written in any case. The empty word stands for a default
// that is not a word: "" in the file.
func Choice(p *string, def string, words ...string) *Scalar {
	s := AnyText(p, def, Either(words))
	s.typeName = "word"
	s.read = func(text string) error {
		if !slices.Contains(words, text) && text != def {
			lower := strings.ToLower(text)
			if text = cmp.Or(synonyms[lower], lower); !slices.Contains(words, text) {
				return errNotAllowed
			}
		}
		*p = text
		return nil
	}
	s.schema = func() schema {
		if slices.Contains(words, def) {
			return schema{"enum": words}
		}
		return schema{"enum": append([]string{def}, words...)}
	}
	return s
}

// Either lists words for people: "a, b or c".
func Either(words []string) string {
	if len(words) < 2 {
		return strings.Join(words, "")
	}
	return strings.Join(words[:len(words)-1], ", ") + " or " + words[len(words)-1]
}

// Boolean holds true or false. It also accepts yes, no, on and off, as YAML 1.1 does.
func Boolean(p *bool, def bool) *Scalar {
	return &Scalar{
		typeName: "boolean", want: "true or false", def: strconv.FormatBool(def), plain: true,
		read: func(text string) error {
			switch strings.ToLower(text) {
			case "true", "yes", "on":
				*p = true
			case "false", "no", "off":
				*p = false
			default:
				return errNotAllowed
			}
			return nil
		},
		write:  func() string { return strconv.FormatBool(*p) },
		schema: func() schema { return schema{"type": "boolean"} },
	}
}

type integer interface {
	~int | ~int32 | ~int64 | ~uint8 | ~uint16 | ~uint32
}

// Number holds a whole number from least to most.
func Number[T integer](p *T, def, lo, hi T) *Scalar {
	return &Scalar{
		typeName: "number", want: fmt.Sprintf("an integer from %d to %d", lo, hi), def: fmt.Sprint(def), plain: true,
		read: func(text string) error {
			n, err := strconv.ParseInt(text, 10, 64)
			if err != nil || n < int64(lo) || n > int64(hi) {
				return errNotAllowed
			}
			*p = T(n)
			return nil
		},
		write:  func() string { return fmt.Sprint(*p) },
		schema: func() schema { return schema{"type": "integer", "minimum": lo, "maximum": hi} },
	}
}

// Size holds a number of bytes from least to most.
func Size[T integer](p *T, def, lo, hi T) *Scalar {
	return &Scalar{
		typeName: "size", want: describeSize(int64(lo), int64(hi)),
		def: formatSize(int64(def)),
		read: func(text string) error {
			n, err := ParseSize(text)
			if err != nil || n < int64(lo) || n > int64(hi) {
				return errNotAllowed
			}
			*p = T(n)
			return nil
		},
		write:  func() string { return formatSize(int64(*p)) },
		schema: func() schema { return schema{"type": []string{"string", "integer"}, "pattern": bytesize.Pattern} },
	}
}

// describeSize describes the sizes from lo to hi. It omits an upper bound that is only the limit of the type.
func describeSize(lo, hi int64) string {
	example := ", such as 64KiB or 1MiB"
	if lo > 64<<10 {
		example = ", such as 512MiB or 2GiB"
	}
	if hi == math.MaxInt64 {
		return "a size of at least " + formatSize(lo) + example
	}
	return "a size from " + formatSize(lo) + " to " + formatSize(hi) + example
}

// Duration holds a time span from least to most, in whole steps.
func Duration(p *time.Duration, def, lo, hi, step time.Duration) *Scalar {
	want := "a duration from " + formatDuration(lo) + " to " + formatDuration(hi)
	if lo <= 10*time.Second && hi >= 10*time.Second { // otherwise the bounds are the examples
		want += ", such as 10s"
	}
	if step == time.Second {
		want += ", in whole seconds"
	}
	return &Scalar{
		typeName: "duration", want: want, def: formatDuration(def),
		read: func(text string) error {
			d, err := parseDuration(text)
			if err != nil || d < lo || d > hi || d%step != 0 {
				return errNotAllowed
			}
			*p = d
			return nil
		},
		write:  func() string { return formatDuration(*p) },
		schema: func() schema { return schema{"type": "string", "pattern": durationPattern} },
	}
}

// orZero lets a word stand for a zero, and makes it the default if the default
// is zero: "none", "never", "off".
func (s *Scalar) orZero(word string, zero func() bool, clear func()) *Scalar {
	read, write, open, inner := s.read, s.write, s.reveal, s.schema
	s.want += ", or " + word
	s.plain = false
	s.read = func(text string) error {
		if strings.EqualFold(text, word) {
			clear()
			return nil
		}
		return read(text)
	}
	s.write = func() string {
		if zero() {
			return word
		}
		return write()
	}
	if s.secret {
		s.reveal = func() string {
			if zero() {
				return word
			}
			return open()
		}
	}
	s.schema = func() schema { return schema{"anyOf": []schema{{"const": word}, inner()}} }
	return s
}

// orOff also allows the word off for the string at p, which empties it.
func orOff(p *string, s *Scalar) *Scalar {
	return s.orZero("off", func() bool { return *p == "" }, func() { *p = "" })
}

// or is like orZero, for the integer field at p.
func or[T integer](s *Scalar, p *T, word string) *Scalar {
	return s.orZero(word, func() bool { return *p == 0 }, func() { *p = 0 })
}

// defaulting makes a string the default of a scalar.
func (s *Scalar) defaulting(text string) *Scalar {
	s.def = text
	return s
}
