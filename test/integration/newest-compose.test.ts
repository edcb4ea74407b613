import '../support/newest-clients.ts';
import './compose-up.test.ts';
