-- Globals, a lookup table and observedGeneration.
verdicts = { Running = "Healthy", Failed = "Degraded", Lost = "Missing" }
hs = { status = "Progressing", message = "not reconciled yet" }
if obj.spec.hibernate then
  return { status = "Suspended", message = "hibernating" }
end
if obj.status ~= nil and obj.status.observedGeneration == obj.metadata.generation then
  hs.status = verdicts[obj.status.phase] or hs.status
  hs.message = (obj.status.readyInstances or 0) .. " of " .. obj.spec.instances .. " instances are ready"
end
return hs
