package payload

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/linnetmq/linnet/internal/textfile"
)

// Schema is the type of a Protobuf message.
type Schema struct {
	message protoreflect.MessageDescriptor
}

// LoadSchema reads a file whose name ends with .proto, or else a descriptor set as
// "protoc --include_imports -o FILE" writes it. Imports of the former are looked for in its directory,
// then in each parent directory, and among Google's well-known types. message is the name of the type,
// with or without its package; it may be empty if the file has only one.
func LoadSchema(file, message string) (*Schema, error) {
	read := readDescriptors
	if strings.EqualFold(filepath.Ext(file), ".proto") {
		read = compile
	}
	files, err := read(file)
	if err != nil {
		return nil, fmt.Errorf("read schema: %w", err)
	}
	found, err := findMessage(files, message)
	if err != nil {
		return nil, fmt.Errorf("schema %s: %w", file, err)
	}
	return &Schema{found}, nil
}

// Name returns the name of the type, with its package.
func (s *Schema) Name() string { return string(s.message.FullName()) }

// Imports returns the paths of the files that a schema imports, directly or not.
func Imports(file string) ([]string, error) {
	if !strings.EqualFold(filepath.Ext(file), ".proto") {
		return nil, nil
	}
	var mu sync.Mutex
	var paths []string
	_, err := compileWith(file, func(path string) ([]byte, error) {
		text, err := textfile.Read(path)
		if err == nil {
			mu.Lock()
			defer mu.Unlock()
			paths = append(paths, path)
		}
		return text, err
	})
	if err != nil {
		return nil, err
	}
	return paths, nil
}

func compile(file string) ([]protoreflect.FileDescriptor, error) {
	return compileWith(file, textfile.Read)
}

// compileWith calls read, concurrently, for the imported files.
func compileWith(file string, read func(path string) ([]byte, error)) ([]protoreflect.FileDescriptor, error) {
	dir, err := filepath.Abs(filepath.Dir(file))
	if err != nil {
		return nil, err
	}
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(&protocompile.SourceResolver{
		Accessor: func(name string) (_ io.ReadCloser, err error) {
			var text []byte
			if name == filepath.Base(file) {
				text, err = textfile.Read(file)
			} else {
				text, err = readImport(dir, name, read)
			}
			return io.NopCloser(bytes.NewReader(text)), err
		},
	})}
	files, err := compiler.Compile(context.Background(), filepath.Base(file))
	if err != nil {
		return nil, err
	}
	return []protoreflect.FileDescriptor{files[0]}, nil
}

// readImport reads an imported file. Imports are usually named from the root of a tree of schemas,
// which is dir or one of its parents.
func readImport(dir, name string, read func(path string) ([]byte, error)) ([]byte, error) {
	for root := dir; ; root = filepath.Dir(root) {
		if text, err := read(filepath.Join(root, name)); !errors.Is(err, fs.ErrNotExist) {
			return text, err
		}
		if root == filepath.Dir(root) {
			return nil, fmt.Errorf("the imported file %s is neither in %s nor in a parent directory", name, dir)
		}
	}
}

func readDescriptors(file string) (files []protoreflect.FileDescriptor, err error) {
	b, err := textfile.ReadBytes(file)
	if err != nil {
		return nil, err
	}
	var set descriptorpb.FileDescriptorSet
	if proto.Unmarshal(b, &set) != nil || len(set.GetFile()) == 0 {
		return nil, fmt.Errorf("%s is not a descriptor set; if it is a schema source file, give it the extension .proto", file)
	}
	all, err := protodesc.NewFiles(&set)
	if err != nil {
		return nil, fmt.Errorf("%s: %w; generate it with protoc --include_imports -o %s", file, err, filepath.Base(file))
	}
	all.RangeFiles(func(f protoreflect.FileDescriptor) bool {
		if f.Package() != "google.protobuf" {
			files = append(files, f)
		}
		return true
	})
	return files, nil
}

func findMessage(files []protoreflect.FileDescriptor, name string) (protoreflect.MessageDescriptor, error) {
	var all, matching []protoreflect.MessageDescriptor
	for _, f := range files {
		all = appendMessages(all, f.Messages(), name != "")
	}
	for _, m := range all {
		if string(m.FullName()) == name {
			return m, nil
		}
		if name == "" || strings.HasSuffix(string(m.FullName()), "."+name) {
			matching = append(matching, m)
		}
	}
	switch {
	case len(matching) == 1:
		return matching[0], nil
	case len(matching) > 1:
		return nil, fmt.Errorf("a message name is required; use one of %s", messageNames(matching))
	case len(all) == 0:
		return nil, errNoMessages
	}
	return nil, fmt.Errorf("no message named %s; the schema defines %s", name, messageNames(all))
}

var errNoMessages = errors.New("the schema defines no messages")

func appendMessages(list []protoreflect.MessageDescriptor, messages protoreflect.MessageDescriptors, nested bool) []protoreflect.MessageDescriptor {
	for i := range messages.Len() {
		if m := messages.Get(i); !m.IsMapEntry() {
			list = append(list, m)
			if nested {
				list = appendMessages(list, m.Messages(), nested)
			}
		}
	}
	return list
}

func messageNames(messages []protoreflect.MessageDescriptor) string {
	var names []string
	for _, m := range messages {
		names = append(names, string(m.FullName()))
	}
	slices.Sort(names)
	return textfile.Excerpt(strings.Join(names, ", "), 400)
}
