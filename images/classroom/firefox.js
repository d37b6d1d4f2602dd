// Firefox's defaults in a classroom, where the profile is on a file server. Users can change each in about:config.

// No prompts to sign up.
pref("browser.aboutwelcome.enabled", false);

// Cached pages would cross the network twice.
pref("browser.cache.disk.enable", false);

// History and icons grow as needed, not by 5 MB. NFSv3 cannot reserve space, so glibc would write to every block.
pref("places.database.growthIncrementKiB", 0);

// No telemetry is sent, so none is stored in the profile. Debian turns off datareporting.healthreport.uploadEnabled.
pref("datareporting.policy.dataSubmissionEnabled", false);
pref("datareporting.usage.uploadEnabled", false);
pref("toolkit.telemetry.archive.enabled", false);
pref("toolkit.telemetry.unified", false);
pref("farm.telemetry.inMemory", true);
