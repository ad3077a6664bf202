-- A "quoted" text survives the JSON: \ é
ALTER TABLE item ADD COLUMN note TEXT;
