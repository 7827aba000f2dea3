/** Commands for the directory of a stopped replica: bootstrap, and recovery after the loss of a majority. */
import { FileLogStore } from '../../adapters/log-file/log-file.ts';
import { loadControlPlaneFile } from '../../config/control-plane.ts';
import { recoverStore } from '../../control-plane/raft/recovery.ts';
import { BatonError } from '../../lib/errors.ts';
import { replicaId } from '../../lib/ids.ts';
import { counted } from '../../lib/wording.ts';
import { logDirectory } from './data-directory.ts';

/** Creates the directory of one replica of a new cluster. @throws BatonError `already-exists` */
export async function bootstrap(path: string, replica: string): Promise<string> {
  const file = loadControlPlaneFile(path);
  if (replicaId(replica, '--replica') !== file.replica) {
    throw new BatonError(
      'invalid-argument',
      `--replica: the configuration file is for replica ${file.replica}, not ${replica}`,
      {
        fields: { path: '--replica' },
        hint: 'pass the replica ID from the file; this check prevents bootstrapping the wrong replica',
      },
    );
  }
  const store = new FileLogStore(logDirectory(file.dataDir));
  const opened = await store.open();
  if (opened.kind !== 'empty') {
    await store.close();
    const isWhole = opened.kind === 'ready';
    throw new BatonError(
      'already-exists',
      isWhole
        ? `${file.dataDir} already contains a replica`
        : `${file.dataDir} contains incomplete replica data (damaged: ${opened.what})`,
      {
        fields: { path: 'dataDir' },
        hint: isWhole
          ? 'bootstrap only new clusters; if a replica lost its directory, start it and it rejoins'
          : 'after an interrupted bootstrap, delete the directory and bootstrap again; in an existing cluster, start the replica and it rejoins',
      },
    );
  }
  await store.create({
    cluster: file.cluster,
    replica: file.replica,
    epoch: 1,
    incarnationMs: 0,
    voter: true,
    votesAboveTerm: 0,
  });
  await store.close();
  return `replica ${file.replica} of cluster ${file.cluster} is ready to start`;
}

/** @param isAlone removes all other members */
export async function recover(path: string, isAlone = false): Promise<string> {
  const file = loadControlPlaneFile(path);
  const store = new FileLogStore(logDirectory(file.dataDir));
  const recovered = await recoverStore(store, file, isAlone).finally(() => store.close());
  const { epoch, voters, lastIndex, lastTerm, functions, stateHash } = recovered;
  const copy = `epoch ${epoch}, last index ${lastIndex} of term ${lastTerm}, ${counted(functions, 'function')}, state ${stateHash}`;
  const result = isAlone
    ? `is the only member in epoch ${epoch}; start it, and add replicas under new ids`
    : `is a voter again in epoch ${epoch}; before starting any replica, a majority of ${voters.join(', ')} must print the same next line`;
  return `replica ${file.replica} ${result}\n${copy}`;
}
