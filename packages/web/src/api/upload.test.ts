import { describe, expect, it } from 'vitest';
import { estimateUploadSpeed } from './upload.ts';

describe('estimateUploadSpeed', () => {
  it('uses only the samples from the last five seconds', () => {
    const samples = [
      { at: 0, sent: 0 },
      { at: 10_000, sent: 100 },
      { at: 12_000, sent: 300 },
      { at: 15_000, sent: 600 },
    ];
    expect(estimateUploadSpeed(samples, 1100)).toEqual({ speed: 100, left: 5 });
  });
  it('returns undefined in the first half second and while the upload is stalled', () => {
    expect(estimateUploadSpeed([{ at: 0, sent: 0 }], 10)).toBeUndefined();
    expect(
      estimateUploadSpeed(
        [
          { at: 0, sent: 0 },
          { at: 300, sent: 5 },
        ],
        10,
      ),
    ).toBeUndefined();
    expect(
      estimateUploadSpeed(
        [
          { at: 0, sent: 5 },
          { at: 2_000, sent: 5 },
        ],
        10,
      ),
    ).toBeUndefined();
  });
});
