// oauth2-mock-server on loopback; prints its issuer URL. The secret of the client NAME is NAME-secret, and its
// tokens name it as their subject. The requested scope becomes the audience.
const { OAuth2Server } = require("oauth2-mock-server");

function credentials(request) {
  return Buffer.from(request.headers.authorization.split(" ")[1], "base64").toString().split(":");
}

async function main() {
  const server = new OAuth2Server();
  await server.issuer.keys.generate("RS256");
  await server.issuer.keys.generate("ES256"); // It signs with each in turn.
  server.service.on("beforeTokenSigning", (token, request) => {
    Object.assign(token.payload, { sub: credentials(request)[0], aud: request.body.scope });
  });
  server.service.on("beforeResponse", (response, request) => {
    const [client, secret] = credentials(request);
    if (secret !== `${client}-secret`) Object.assign(response, { statusCode: 401, body: { error: "invalid_client" } });
  });
  await server.start(0, "127.0.0.1");
  server.issuer.url = `http://127.0.0.1:${server.address().port}`;
  console.log(server.issuer.url);
}

main();
