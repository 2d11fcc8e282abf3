type Regions = Partial<Record<string, string>>;

export function regionOf(regions: Regions, zone: string): string {
  const region = regions[zone];
  if (region === undefined) throw new RangeError(`no zone ${zone}`);
  return region;
}
