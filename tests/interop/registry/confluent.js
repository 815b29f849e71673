// Confluent's JavaScript serializers: confluent.js URLS. test_schema_registry.py describes the requests.
const readline = require("node:readline");
const protobuf = require("@bufbuild/protobuf");
const { FileDescriptorSetSchema } = require("@bufbuild/protobuf/wkt");
const sr = require("@confluentinc/schemaregistry");

const VALUE = sr.SerdeType.VALUE;

function customerType(request) {
  const files = protobuf.fromBinary(FileDescriptorSetSchema, Buffer.from(request.descriptors, "base64"));
  return protobuf.createFileRegistry(files).getMessage("shop.Customer");
}

async function write(client, request) {
  const { format, topic, reference, value } = request;
  if (format === "PROTOBUF") {
    const type = customerType(request);
    const serializer = new sr.ProtobufSerializer(client, VALUE, { autoRegisterSchemas: true });
    serializer.registry.add(type);
    return serializer.serialize(topic, protobuf.fromJson(type, value));
  }

  await client.register(reference.subject, { schemaType: format, schema: reference.schema });
  const { version } = await client.getLatestSchemaMetadata(reference.subject);
  const references = [{ name: reference.name, subject: reference.subject, version }];
  await client.register(`${topic}-value`, { schemaType: format, schema: request.schema, references });

  const Serializer = format === "AVRO" ? sr.AvroSerializer : sr.JsonSerializer;
  return new Serializer(client, VALUE, { useLatestVersion: true, validate: true }).serialize(topic, value);
}

// It decodes Protobuf by the registry's schema too, and not by the local descriptors.
async function read(client, request) {
  const Deserializer = { AVRO: sr.AvroDeserializer, JSON: sr.JsonDeserializer, PROTOBUF: sr.ProtobufDeserializer };
  const deserializer = new Deserializer[request.format](client, VALUE, { validate: true });
  const value = await deserializer.deserialize(request.topic, Buffer.from(request.bytes, "hex"));
  return JSON.parse(JSON.stringify(value, (key, member) => (key === "$typeName" ? undefined : member)));
}

async function answer(request) {
  const client = new sr.SchemaRegistryClient({ baseURLs: process.argv[2].split(","), retriesWaitMs: 10 });
  try {
    if (request.value) return { bytes: (await write(client, request)).toString("hex") };
    return { value: await read(client, request) };
  } catch (error) {
    return { error: String(error) };
  } finally {
    client.close();
  }
}

(async () => {
  for await (const line of readline.createInterface({ input: process.stdin })) {
    console.log(JSON.stringify(await answer(JSON.parse(line))));
  }
})();
