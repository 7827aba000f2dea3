/**
 * Exits with one line if this Node is too old for baton. It imports nothing, and must run before any other
 * module is loaded: with an old Node those fail with a stack trace.
 */
if (Number.parseInt(process.versions.node, 10) < 26) {
  process.stderr.write(
    `baton: Node ${process.versions.node} (${process.execPath}) is too old — install Node 26 or later; for a cluster, see "A newer Node" in docs/operate/upgrade.md\n`,
  );
  process.exit(1);
}
