// Starts a container with the Node module, prints its address, and removes it when standard input ends.
// start.js MAJOR_VERSION [KEYSTORE]. With a PKCS#12 keystore, the address is that of a SASL_SSL listener.
const fs = require("fs");
const { KafkaContainer } = require(`kafka-${process.argv[2]}`);

async function main(keystore) {
  const kafka = new KafkaContainer("cairn-testcontainers:8.0.0");
  if (keystore) {
    kafka.withSaslSslListener({
      port: 9096,
      sasl: { mechanism: "SCRAM-SHA-512", user: { name: "alice", password: "secret" } },
      keystore: { content: fs.readFileSync(keystore), passphrase: "changeit" },
    });
  }
  const started = await kafka.start();
  console.log(`${started.getHost()}:${started.getMappedPort(keystore ? 9096 : 9093)} ${started.getId()}`);
  await new Promise((resolve) => process.stdin.on("end", resolve).resume());
  await started.stop();
}

main(process.argv[3]);
