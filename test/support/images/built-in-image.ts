/** The product's image `tiny`. Call this before a node launches it, because test nodes cannot reach the apt mirror. */
export { ensureTiny } from '../../../packages/server/src/launch/builders/tiny-store.ts';
