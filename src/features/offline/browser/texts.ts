// The texts of the switches in the web UI, in German, French, Spanish and Italian.
import { translator } from '../../../web/browser/translate.ts';

export const texts = {
  Internet: ['Internet', 'Internet', 'Internet', 'Internet'],
  Printing: ['Drucken', 'Impression', 'Impresión', 'Stampa'],
  On: ['An', 'Oui', 'Sí', 'Sì'],
  Off: ['Aus', 'Non', 'No', 'No'],
  'Some sites': ['Einige Seiten', 'Certains sites', 'Algunos sitios', 'Alcuni siti'],
  'Only these sites': ['Nur diese Seiten', 'Seulement ces sites', 'Solo estos sitios', 'Solo questi siti'],
  'Each site includes its subdomains.': [
    'Zu jeder Seite gehören ihre Subdomains.',
    'Chaque site comprend ses sous-domaines.',
    'Cada sitio incluye sus subdominios.',
    'Ogni sito comprende i suoi sottodomini.',
  ],
  Apply: ['Übernehmen', 'Appliquer', 'Aplicar', 'Applica'],
  'Switch off for': ['Ausschalten für', 'Couper pendant', 'Desactivar durante', 'Disattiva per'],
  '{count} minutes': ['{count} Minuten', '{count} minutes', '{count} minutos', '{count} minuti'],
  'Off until {time}, by {user}': [
    'Aus bis {time}, von {user}',
    'Coupure jusqu’à {time}, par {user}',
    'Sin acceso hasta las {time}, por {user}',
    'Blocco fino alle {time}, da {user}',
  ],
  'Open: {sites}': ['Erlaubt: {sites}', 'Autorisé : {sites}', 'Permitido: {sites}', 'Consentito: {sites}'],
  'Not confirmed by: {nodes}': [
    'Nicht bestätigt von: {nodes}',
    'Non confirmé par : {nodes}',
    'Sin confirmar por: {nodes}',
    'Non confermato da: {nodes}',
  ],
  'These PCs are off, and follow when they start: {nodes}': [
    'Diese PCs sind aus und folgen beim Start: {nodes}',
    'Ces postes sont éteints et suivront au démarrage : {nodes}',
    'Estos equipos están apagados y lo aplicarán al arrancar: {nodes}',
    'Questi PC sono spenti e si adegueranno all’avvio: {nodes}',
  ],
  'All running PCs have confirmed this.': [
    'Alle laufenden PCs haben das bestätigt.',
    'Tous les postes en marche l’ont confirmé.',
    'Todos los equipos encendidos lo han confirmado.',
    'Tutti i PC accesi lo hanno confermato.',
  ],
} as const;

export const t = translator(texts);
