/** Internal. The imports of the contract. The engine or the test context fills them in before a hook runs. */

import type * as Certificates from "./contract/barbless-hooks-certificates.js";
import type * as Cluster from "./contract/barbless-hooks-cluster.js";
import type * as Http from "./contract/barbless-hooks-http.js";
import type * as Log from "./contract/barbless-hooks-log.js";
import type * as PasswordHashes from "./contract/barbless-hooks-password-hashes.js";
import type * as Review from "./contract/barbless-hooks-review.js";

export interface Host {
  certificates: typeof Certificates;
  cluster: Pick<typeof Cluster, "get" | "list">;
  http: typeof Http;
  log: Pick<typeof Log, "write">;
  passwordHashes: typeof PasswordHashes;
  review: typeof Review;
}

export const host = {} as Host;
