// Checks a key in Node.js, and prints its verdict or the error: reader.js URL SERIES PUBLIC_KEY KEY SECONDS

import { connect } from "../../web/build/src/index.js";

const [url, series, publicKey, key, seconds] = process.argv.slice(2);
try {
  const client = await connect(url, { timeoutMs: 1000 * seconds });
  const { results } = await client.series(series, { publicKey }).check([key]);
  console.log(results[0].verdict);
} catch (error) {
  console.log(`${error.message} [${error.reason}]`);
}
process.exit();
