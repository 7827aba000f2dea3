/** `node plain-server.cjs PORT`: the least that Node needs to respond with a text. */
const { createServer } = process.getBuiltinModule('node:http');

createServer((_, response) => response.end('hello')).listen(Number(process.argv[2]), '127.0.0.1');
