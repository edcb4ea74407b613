import '../support/newest-clients.ts';
import './compat.test.ts';
