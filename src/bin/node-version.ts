/**
 * Exits with one line if this Node is too old for baton. It imports nothing, and must run before any other
 * module is loaded: with an old Node those fail with a stack trace.
 */
const [major = 0, minor = 0] = process.versions.node.split('.').map(Number);

// Node 21 got `vm.constants`, which baton's code cache needs, in 21.7.
const isSupported = major > 21 || (major === 21 && minor >= 7) || (major === 20 && minor >= 19);

if (!isSupported) {
  process.stderr.write(
    `baton: Node ${process.versions.node} is too old — install Node 24 (20.19 or a later 20, and 22 or later work too)\n`,
  );
  process.exit(1);
}
