/** The lines of the graphs of quality. Pure. */

import { instant } from '../../../lib/countdown';
import type { Line } from '../service/graph';
import type { QualityPoint } from './dto';

/** The API leaves out times without a call, which count as 0 here. */
export function countLine(
  points: readonly QualityPoint[],
  metric: 'calls' | 'failed' | 'bad',
  times: readonly number[],
): Line {
  const counts = new Map(points.map((point) => [instant(point.at), point[metric]]));
  return {
    points: times.map((at) => ({ at, value: counts.get(at) ?? 0 })),
    overall: points.reduce((sum, point) => sum + point[metric], 0),
  };
}

export function mosLine(points: readonly QualityPoint[]): Line {
  const calls = points.reduce((sum, { measured }) => sum + measured, 0);
  const total = points.reduce((sum, { measured, mos }) => sum + measured * (mos ?? 0), 0);
  return {
    points: points.map(({ at, mos }) => ({ at: instant(at), value: mos })),
    overall: calls === 0 ? null : total / calls,
  };
}
