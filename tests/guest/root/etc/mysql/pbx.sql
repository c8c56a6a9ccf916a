CREATE DATABASE IF NOT EXISTS pbx;
CREATE USER IF NOT EXISTS pbx;
GRANT ALL ON pbx.* TO pbx;
CREATE TABLE IF NOT EXISTS pbx.cdr (id INT AUTO_INCREMENT PRIMARY KEY, started DATETIME, channel VARCHAR(80), dst VARCHAR(80), billsec INT, uniqueid VARCHAR(80), KEY (dst)) ENGINE InnoDB;
-- The filling is compared as bytes: the default collation of MariaDB 10.5 clashes with that of a utf8mb4 client.
CREATE TABLE IF NOT EXISTS pbx.ledger (id INT PRIMARY KEY, filling VARBINARY(2000)) ENGINE InnoDB;
