// franz-go's client of the registry. It leaves the encoding to other libraries, which get the registry's texts here.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/hamba/avro/v2"
	"github.com/jhump/protoreflect/desc/protoparse"
	jsonschema "github.com/santhosh-tekuri/jsonschema/v5"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"
)

type franz struct {
	registry *sr.Client
	header   sr.ConfluentHeader
}

var (
	ctx         = context.Background()
	schemaTypes = map[string]sr.SchemaType{"AVRO": sr.TypeAvro, "JSON": sr.TypeJSON, "PROTOBUF": sr.TypeProtobuf}
)

func newFranz(urls string) client {
	return &franz{registry: must(sr.NewClient(sr.URLs(strings.Split(urls, ",")...)))}
}

func parseAvro(schema, referenced string) avro.Schema {
	cache := &avro.SchemaCache{}
	must(avro.ParseWithCache(referenced, "", cache))
	return must(avro.ParseWithCache(schema, "", cache))
}

func (c *franz) register(r request) (int, error) {
	schema := sr.Schema{Type: schemaTypes[r.Format], Schema: r.Reference.Schema}
	referenced, err := c.registry.CreateSchema(ctx, r.Reference.Subject, schema)
	if err != nil {
		return 0, err
	}

	schema.Schema = r.Schema
	schema.References = []sr.SchemaReference{{Name: r.Reference.Name, Subject: referenced.Subject, Version: referenced.Version}}
	created, err := c.registry.CreateSchema(ctx, r.Topic+"-value", schema)
	if err != nil {
		return 0, err
	}

	users, err := c.registry.SchemaReferences(ctx, referenced.Subject, referenced.Version)
	if err == nil && !slices.ContainsFunc(users, func(user sr.SubjectSchema) bool { return user.ID == created.ID }) {
		err = fmt.Errorf("schema %d is not among those that refer to %s", created.ID, referenced.Subject)
	}
	return created.ID, err
}

func (c *franz) write(r request) ([]byte, error) {
	id, err := c.register(r)
	if err != nil {
		return nil, err
	}

	switch r.Format {
	case "AVRO":
		return sr.Encode(r.Value, &c.header, id, nil, func(value any) ([]byte, error) {
			return avro.Marshal(parseAvro(r.Schema, r.Reference.Schema), value)
		})
	case "JSON":
		return sr.Encode(r.Value, &c.header, id, nil, json.Marshal)
	}
	return sr.Encode(r, &c.header, id, []int{0}, func(any) ([]byte, error) { return proto.Marshal(newCustomer(r)) })
}

func (c *franz) readProtobuf(schema sr.Schema, referenced string, data []byte) (any, error) {
	texts := map[string]string{"root.proto": schema.Schema, schema.References[0].Name: referenced}
	files, err := protoparse.Parser{Accessor: protoparse.FileContentsFromMap(texts)}.ParseFiles("root.proto")
	if err != nil {
		return nil, err
	}
	index, data, err := c.header.DecodeIndex(data, 1)
	if err != nil {
		return nil, err
	}

	message := dynamicpb.NewMessage(files[0].GetMessageTypes()[index[0]].UnwrapMessage())
	err = proto.Unmarshal(data, message)
	return asJSON(message), err
}

func readJSON(schema sr.Schema, referenced string, data []byte) (any, error) {
	compiler := jsonschema.NewCompiler()
	check(compiler.AddResource("mem:///"+schema.References[0].Name, strings.NewReader(referenced)))
	check(compiler.AddResource("mem:///root.json", strings.NewReader(schema.Schema)))

	var value any
	check(json.Unmarshal(data, &value))
	return value, must(compiler.Compile("mem:///root.json")).Validate(value)
}

func (c *franz) read(r request, data []byte) (any, error) {
	id, data, err := c.header.DecodeID(data)
	if err != nil {
		return nil, err
	}
	schema, err := c.registry.SchemaByID(ctx, id)
	if err != nil {
		return nil, err
	}
	referenced, err := c.registry.SchemaTextByVersion(ctx, schema.References[0].Subject, schema.References[0].Version)
	if err != nil {
		return nil, err
	}

	switch schema.Type {
	case sr.TypeProtobuf:
		return c.readProtobuf(schema, referenced, data)
	case sr.TypeJSON:
		return readJSON(schema, referenced, data)
	}
	var value map[string]any
	return &value, avro.Unmarshal(parseAvro(schema.Schema, referenced), data, &value)
}
