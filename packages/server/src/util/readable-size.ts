export { readableSize } from '@ryokan/api/display/readable-size.ts';
