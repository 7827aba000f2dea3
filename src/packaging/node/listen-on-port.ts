/** For a Node program with a fixed port. */

/** Makes the first server listen on $PORT, whatever port the program names. Without "?", which would end the code in a URL. */
const FIRST_SERVER = [
  'import{Server}from"node:net"',
  'const{listen}=Server.prototype',
  'Server.prototype.listen=function(at,...rest){Server.prototype.listen=listen',
  'const port=process.env.PORT',
  'if(at&&at.port)at={...at,port}',
  'else if(Number(at))at=port',
  'return listen.call(this,at,...rest)}',
].join(';');

/** Arguments of Node. */
export const LISTEN_ON_PORT: readonly string[] = ['--import', `data:text/javascript,${FIRST_SERVER}`];
