// Creates the folder of a mapped path when the program first puts something there (folders.c).
#pragma once

// Once, from the constructor. `folders`: the value of HQL_RUN_FOLDERS, or null.
void watch_folders(const char* folders);
