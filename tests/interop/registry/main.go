// Two Go clients of the schema registry: registry confluent|franz URLS. test_schema_registry.py describes the requests.
package main

import (
	"encoding/hex"
	"encoding/json"
	"io"
	"log"
	"os"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

type request struct {
	Format, Topic, Schema, Bytes string
	Reference                    struct{ Name, Subject, Schema string }
	Descriptors                  []byte
	Value                        map[string]any
}

type client interface {
	write(r request) ([]byte, error)
	read(r request, data []byte) (any, error)
}

// must is for what cannot fail because of the registry.
func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// newCustomer returns a message of the request's descriptors, with its value if it has one.
func newCustomer(r request) proto.Message {
	var files descriptorpb.FileDescriptorSet
	check(proto.Unmarshal(r.Descriptors, &files))
	descriptor := must(must(protodesc.NewFiles(&files)).FindDescriptorByName("shop.Customer"))

	message := dynamicpb.NewMessage(descriptor.(protoreflect.MessageDescriptor))
	if r.Value != nil {
		check(protojson.Unmarshal(must(json.Marshal(r.Value)), message))
	}
	return message
}

func asJSON(message proto.Message) json.RawMessage {
	return must(protojson.Marshal(message))
}

func answer(c client, r request) (map[string]any, error) {
	if r.Value != nil {
		data, err := c.write(r)
		return map[string]any{"bytes": hex.EncodeToString(data)}, err
	}
	value, err := c.read(r, must(hex.DecodeString(r.Bytes)))
	return map[string]any{"value": value}, err
}

func main() {
	newClient := map[string]func(urls string) client{"confluent": newConfluent, "franz": newFranz}[os.Args[1]]
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var r request
		err := in.Decode(&r)
		if err == io.EOF {
			return
		}
		check(err)

		response, err := answer(newClient(os.Args[2]), r)
		if err != nil {
			response = map[string]any{"error": err.Error()}
		}
		check(out.Encode(response))
	}
}
