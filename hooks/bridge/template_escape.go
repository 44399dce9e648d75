package bridge

import (
	"unicode"
	"unicode/utf8"
)

// escapeContext is the syntactic context of a placeholder, which determines how its value is escaped.
type escapeContext int

const (
	plain escapeContext = iota
	jsonString
	jsonValue
	topicLevel
	urlPart
	routingTopic
	routingWord
	headerValue
)

func escapeContextOf(syntax Syntax, isTopic, quoted bool) escapeContext {
	switch syntax {
	case Text:
	case JSON:
		if quoted {
			return jsonString
		}
		return jsonValue
	case Topic:
		if !isTopic { // ${topic} keeps its level separators
			return topicLevel
		}
	case URL:
		return urlPart
	case RoutingKey:
		if isTopic {
			return routingTopic
		}
		return routingWord
	case Header:
		return headerValue
	}
	return plain
}

// escape escapes text[start:] for the given context. It does not allocate if there is nothing to escape.
func escape(text []byte, start int, in escapeContext) []byte {
	if in == plain {
		return text
	}
	clean := start
	for clean < len(text) && text[clean] < utf8.RuneSelf && !special(text[clean], in) {
		clean++
	}
	if clean == len(text) {
		return text
	}
	rest := string(text[clean:])
	text = text[:clean]
	for i := 0; i < len(rest); {
		r, size := utf8.DecodeRuneInString(rest[i:])
		switch {
		case r == utf8.RuneError && size == 1 && in == jsonString: // CheckPayload refuses such a message
			text = append(text, `\ufffd`...)
		case size > 1 && !specialRune(r, in), size == 1 && r != utf8.RuneError && !special(rest[i], in):
			text = append(text, rest[i:i+size]...)
		default:
			for _, b := range []byte(rest[i : i+size]) {
				text = appendSpecial(text, b, in)
			}
		}
		i += size
	}
	return text
}

// special reports whether an ASCII character must be escaped in the given context.
func special(b byte, in escapeContext) bool {
	switch in {
	case jsonString:
		return b < ' ' || b == '"' || b == '\\'
	case topicLevel:
		return b == '/' || b == '+' || b == '#' || b == '%' || b < ' ' || b == 0x7f
	case urlPart: // RFC 3986, section 2.3
		return (b < 'a' || b > 'z') && (b < 'A' || b > 'Z') && (b < '0' || b > '9') && b != '-' && b != '.' && b != '_' && b != '~'
	case routingTopic:
		return b == '/' || b == '.' //arch:ok AMQP's words
	case routingWord:
		return b == '.'
	case headerValue: // RFC 9110, section 5.5
		return b < ' ' || b == 0x7f || b == '%'
	case plain, jsonValue:
	}
	return false
}

// specialRune reports whether a character beyond ASCII must be escaped. MQTT clients may treat control
// characters and noncharacters as a malformed packet (MQTT 5.0, 1.5.4).
func specialRune(r rune, in escapeContext) bool {
	return in == urlPart || in == headerValue || in == topicLevel && unicode.In(r, unicode.Cc, unicode.Noncharacter_Code_Point)
}

const hexDigits = "0123456789ABCDEF"

func appendSpecial(dst []byte, b byte, in escapeContext) []byte {
	switch {
	case in == routingTopic && b == '/': //arch:ok AMQP's words
		return append(dst, '.')
	case (in == routingTopic || in == routingWord) && b == '.':
		return append(dst, '/') //arch:ok AMQP's words
	case in == routingTopic || in == routingWord:
		return append(dst, b) // not UTF-8, which a routing key need not be
	case in != jsonString:
		return append(dst, '%', hexDigits[b>>4], hexDigits[b&15])
	case b == '"' || b == '\\':
		return append(dst, '\\', b)
	case b == '\n':
		return append(dst, '\\', 'n')
	}
	return append(dst, '\\', 'u', '0', '0', hexDigits[b>>4], hexDigits[b&15])
}
