package released

import (
	"fmt"
	"go/types"
	"reflect"
	"strings"
)

// exporter describes types. It also describes every type of the module that they refer to, exported or not,
// because callers can obtain values of those types.
type exporter struct {
	module string
	facts  facts
	seen   map[*types.TypeName]bool
	todo   []*types.Named
}

// describeAPI describes what packages of a module export.
func describeAPI(module string, pkgs []*types.Package) []string {
	e := exporter{module: module, facts: facts{}, seen: map[*types.TypeName]bool{}}
	for _, pkg := range pkgs {
		for _, name := range pkg.Scope().Names() {
			if obj := pkg.Scope().Lookup(name); obj.Exported() {
				e.object(obj)
			}
		}
	}
	for len(e.todo) > 0 {
		t := e.todo[0]
		e.todo = e.todo[1:]
		e.named(t)
	}
	return e.facts.sorted()
}

func (e *exporter) object(obj types.Object) {
	name := e.name(obj)
	switch obj := obj.(type) {
	case *types.Const:
		e.facts.add(fmt.Sprintf("const %s %s = %s", name, e.text(obj.Type()), obj.Val().ExactString()))
	case *types.Var:
		e.facts.add("var " + name + " " + e.text(obj.Type()))
	case *types.Func:
		e.facts.add("func " + name + e.text(obj.Type()))
	case *types.TypeName:
		if t := e.text(obj.Type()); obj.IsAlias() {
			e.facts.add("type " + name + " = " + t)
		}
	}
}

// name is the name of a package's object; the module's own path is left out.
func (e *exporter) name(obj types.Object) string {
	if obj.Pkg() == nil {
		return obj.Name()
	}
	return strings.TrimPrefix(obj.Pkg().Path(), e.module+"/") + "." + obj.Name()
}

// named describes a type: what it is, its fields and its methods.
func (e *exporter) named(t *types.Named) {
	name := e.name(t.Obj())
	if params := t.TypeParams(); params != nil {
		e.facts.add("type " + name + e.typeParams(params))
	}
	switch under := t.Underlying().(type) {
	case *types.Interface:
		e.contract(name, under)
		return
	case *types.Struct:
		e.facts.add("type " + name + " struct")
		if types.Comparable(t) {
			e.facts.add("type " + name + " comparable")
		}
		e.fields(name, under)
	default:
		e.facts.add("type " + name + " " + e.text(under))
	}
	byValue := types.NewMethodSet(t)
	for m := range types.NewMethodSet(types.NewPointer(t)).Methods() {
		f := m.Obj()
		if !f.Exported() {
			continue
		}
		method := "." + f.Name() + e.text(m.Type())
		e.facts.add("method (*" + name + ")" + method) // a pointer has the methods of the value, too
		if byValue.Lookup(f.Pkg(), f.Name()) != nil {
			e.facts.add("method " + name + method)
		}
	}
}

// contract describes an interface. If all its methods are exported, users may implement it, and adding a
// method would break them.
func (e *exporter) contract(name string, t *types.Interface) {
	e.facts.add("type " + name + " interface")
	sealed := false
	for m := range t.Methods() {
		sealed = sealed || !m.Exported()
	}
	for m := range t.Methods() {
		if m.Exported() {
			e.facts.add("method " + name + "." + m.Name() + e.text(m.Type()))
		}
		if !sealed {
			e.facts.add("type " + name + asks + m.Name())
		}
	}
	if !t.IsMethodSet() {
		e.facts.add("type " + name + " " + e.text(t))
	}
}

// fields describes the fields of a struct, and those of embedded structs that
// cannot be named.
func (e *exporter) fields(name string, t *types.Struct) {
	for i := range t.NumFields() {
		f := t.Field(i)
		switch {
		case f.Exported():
			fact := "field " + name + "." + f.Name() + " " + e.text(f.Type())
			if f.Embedded() {
				fact += " embedded"
			}
			if key, _, _ := strings.Cut(reflect.StructTag(t.Tag(i)).Get("json"), ","); key != "" {
				fact += " json " + key
			}
			e.facts.add(fact)
		case f.Embedded():
			under := f.Type().Underlying()
			if p, ok := under.(*types.Pointer); ok {
				under = p.Elem().Underlying()
			}
			if s, ok := under.(*types.Struct); ok {
				e.fields(name, s)
			}
		}
	}
}

// text writes a type without the names of parameters, which nobody relies on.
func (e *exporter) text(t types.Type) string {
	switch t := types.Unalias(t).(type) {
	case *types.Basic:
		if t.Info()&types.IsUntyped == 0 && t.Kind() != types.Invalid {
			return types.Typ[t.Kind()].String() // byte is uint8
		}
		return t.String()
	case *types.Named:
		return e.reference(t)
	case *types.Pointer:
		return "*" + e.text(t.Elem())
	case *types.Slice:
		return "[]" + e.text(t.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), e.text(t.Elem()))
	case *types.Map:
		return "map[" + e.text(t.Key()) + "]" + e.text(t.Elem())
	case *types.Chan:
		return [...]string{types.SendRecv: "chan ", types.SendOnly: "chan<- ", types.RecvOnly: "<-chan "}[t.Dir()] + e.text(t.Elem())
	case *types.TypeParam:
		return fmt.Sprint("$", t.Index())
	case *types.Signature:
		return e.signature(t)
	case *types.Interface:
		return e.literal(t)
	case *types.Struct:
		var fields []string
		for f := range t.Fields() {
			fields = append(fields, f.Name()+" "+e.text(f.Type()))
		}
		return "struct{" + strings.Join(fields, "; ") + "}"
	case *types.Union:
		var terms []string
		for term := range t.Terms() {
			terms = append(terms, map[bool]string{true: "~"}[term.Tilde()]+e.text(term.Type()))
		}
		return strings.Join(terms, "|")
	}
	return t.String()
}

// reference returns a type's name, and describes the type if it belongs to the module.
func (e *exporter) reference(t *types.Named) string {
	obj := t.Obj()
	if pkg := obj.Pkg(); pkg != nil && strings.HasPrefix(pkg.Path()+"/", e.module+"/") && !e.seen[obj] {
		e.seen[obj] = true
		e.todo = append(e.todo, t.Origin())
	}
	name := e.name(obj)
	if t.TypeArgs().Len() == 0 {
		return name
	}
	var args []string
	for arg := range t.TypeArgs().Types() {
		args = append(args, e.text(arg))
	}
	return name + "[" + strings.Join(args, ", ") + "]"
}

func (e *exporter) signature(t *types.Signature) string {
	s := ""
	if t.TypeParams() != nil {
		s = e.typeParams(t.TypeParams())
	}
	params := e.tuple(t.Params())
	if last := len(params) - 1; t.Variadic() {
		params[last] = "..." + strings.TrimPrefix(params[last], "[]")
	}
	s += "(" + strings.Join(params, ", ") + ")"
	switch results := e.tuple(t.Results()); len(results) {
	case 0:
		return s
	case 1:
		return s + " " + results[0]
	default:
		return s + " (" + strings.Join(results, ", ") + ")"
	}
}

func (e *exporter) tuple(t *types.Tuple) (all []string) {
	for v := range t.Variables() {
		all = append(all, e.text(v.Type()))
	}
	return all
}

func (e *exporter) typeParams(list *types.TypeParamList) string {
	var all []string
	for p := range list.TypeParams() {
		all = append(all, e.text(p.Constraint()))
	}
	return "[" + strings.Join(all, ", ") + "]"
}

// literal writes an interface without a name.
func (e *exporter) literal(t *types.Interface) string {
	var parts []string
	for m := range t.Methods() {
		parts = append(parts, m.Name()+e.text(m.Type()))
	}
	for embedded := range t.EmbeddedTypes() {
		if _, union := types.Unalias(embedded).(*types.Union); union || !types.IsInterface(embedded) {
			parts = append(parts, e.text(embedded))
		}
	}
	if len(parts) == 0 && t.Empty() {
		return "any"
	}
	return "interface{" + strings.Join(parts, "; ") + "}"
}
