/**
 * A table file as the last version of format 1 wrote it: `limited` (uid 7, generation 2, a concurrency limit
 * of 1, owned by dp-2) with a sandbox of each generation, and `plain` (uid 30, with an environment), which
 * has one.
 */
const LINES = [
  'QlRUMUEBAAAKBAgBEAMQHxqVAQgHEAIYCSKMAQoHbGltaXRlZBABGiCqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqiAB',
  'KghpbmRleC5qc0ABSkAJAAAAAAAAWUARAAAAAACAUUAwATjg1ANBAAAAAAAAJEBJAAAAAAAAaUBRAAAAAABAj0BZAAAAAAAAAEBo',
  'sOoBUIgnWJBOYgUIZBCAAWgBGp4BCB4QARgfIpUBCgVwbGFpbhABGiCqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqiAB',
  'KghpbmRleC5qczoLCgZTRUNSRVQSAXhKQAkAAAAAAABZQBEAAAAAAIBRQDABOODUA0EAAAAAAAAkQEkAAAAAAABpQFEAAAAAAECP',
  'QFkAAAAAAAAAQGiw6gFQqEZYkE5iBQhkEIABaAIKBAgBEAMqHwgHEhsKBGRwLTISBQjoBxABGgwxMjcuMC4wLjE6MTQKBAgBEAMi',
  'MwoDb2xkEAcYASAIKgN3LTEyEnVuaXg6L3J1bi9vbGQuc29jazoNCgRkcC0xEgUI6AcQASIzCgNuZXcQBxgCIAkqA3ctMTISdW5p',
  'eDovcnVuL25ldy5zb2NrOg0KBGRwLTISBQjoBxABIjQKBW90aGVyEB4YASAfKgN3LTEyEXRjcDoxMC4wLjAuMTo0MDAxOg0KBGRw',
  'LTESBQjoBxAB9mFmmA==',
];

export const tableOfFormat1 = (): Buffer => Buffer.from(LINES.join(''), 'base64');
