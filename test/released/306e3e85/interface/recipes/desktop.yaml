from: classroom
start: everything
language: de_DE
keyboard: ch(fr)
timezone: server
translations: [libreoffice-l10n]
