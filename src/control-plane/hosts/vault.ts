/**
 * Seals and opens the confidential fields of the table of hosts: the cluster's credentials, each host's
 * passwords, and the private key of the certificate authority. They are encrypted with the cluster key, so
 * that Raft's log does not have them in clear. Each is sealed under a text that names its purpose.
 */
import type { Credentials } from '../../api/server/hosts-backend.ts';
import type { Authority, Host, HostsCluster, Sealed } from '../../core/model/cluster/host.ts';
import type { AuthorityText, HostCrypto, HostIssuer } from '../../ports/host-crypto.ts';
import type { HostPasswords } from '../../wire/gen/baton/api/v1/api.ts';

export interface StoredCredentials extends Credentials {
  /** The request that added the newest key for secrets. */
  readonly secretsKeyRequest?: string;
}

const CREDENTIALS = 'the credentials of the cluster';
const AUTHORITY = 'the key of the authority';
const passwordsOf = (number: number): string => `the passwords of host ${number}`;

export class Vault {
  readonly crypto: HostCrypto;

  constructor(crypto: HostCrypto) {
    this.crypto = crypto;
  }

  sealCredentials(credentials: StoredCredentials): Sealed {
    return this.crypto.seal(CREDENTIALS, JSON.stringify(credentials));
  }

  credentials({ credentials }: HostsCluster): StoredCredentials {
    return JSON.parse(this.crypto.open(CREDENTIALS, credentials)) as StoredCredentials;
  }

  sealPasswords(number: number, passwords: HostPasswords): Sealed {
    return this.crypto.seal(passwordsOf(number), JSON.stringify(passwords));
  }

  newPasswords(number: number, isReplica: boolean): Sealed {
    const secret = (): string => this.crypto.newSecret();
    return this.sealPasswords(number, {
      replica: isReplica ? secret() : '',
      dataPlane: secret(),
      worker: secret(),
    });
  }

  passwords({ number, passwords }: Host): HostPasswords {
    return JSON.parse(this.crypto.open(passwordsOf(number), passwords)) as HostPasswords;
  }

  sealAuthority({ cert, key }: AuthorityText, crossCertificates: readonly string[]): Authority {
    return { cert, key: this.crypto.seal(AUTHORITY, key), crossCertificates, ...this.crypto.factsOf(cert) };
  }

  issuer({ authorities, certificateLifetimeMs, apiNames, callerNames }: HostsCluster): HostIssuer {
    const { cert, key, crossCertificates } = authorities.issuer;
    return {
      cert,
      key: this.crypto.open(AUTHORITY, key),
      crossCertificates,
      lifetimeMs: certificateLifetimeMs,
      apiNames,
      callerNames,
    };
  }

  /** Returns the credential for reading the progress of one host's removal. */
  receiptOf(number: number): string {
    return `${number}.${this.crypto.sign(`the removal of host ${number}`)}`;
  }
}
