// Keeps the database of Firefox's telemetry (Glean) in RAM while nothing is uploaded. Firefox skips this first line.
// With uploads off, each start clears that database, and so replaces its file in the profile more than a hundred times.
// No preference moves it, but the first call of nsIFOG.initializeFOG chooses its directory, and later ones do nothing.
Services.obs.addObserver(() => {
  const isOn = (name) => Services.prefs.getBoolPref(name, false);
  const uploads = isOn('datareporting.healthreport.uploadEnabled') || isOn('datareporting.usage.uploadEnabled');
  const runtime = Services.env.get('XDG_RUNTIME_DIR');
  if (uploads || !isOn('farm.telemetry.inMemory') || !runtime.startsWith('/')) return;

  const directory = Components.classes['@mozilla.org/file/local;1'].createInstance(Components.interfaces.nsIFile);
  directory.initWithPath(runtime);
  // After su, the variable may name another user's directory.
  if (!directory.exists() || !directory.isWritable()) return;

  const profile = Services.dirsvc.get('ProfD', Components.interfaces.nsIFile);
  Services.fog.initializeFOG(`${runtime}/firefox-telemetry${profile.path}`);
}, 'profile-after-change');
