# Finds the tables with FLOAT columns that a dump rounds. FLOAT(M,D) is printed exactly, and generated columns are
# computed again.
#
# Arguments: those of log-in.sh
# Variables: SYSTEM_SCHEMAS
# Needs: tools.sh, log-in.sh
# Output: the tab-separated database, name, columns and FLOAT columns of each table, in hexadecimal
# Runs: in a database's container or on its host, as the server's account or as root

sql "SET group_concat_max_len = 1000000;
  SELECT HEX(table_schema), HEX(table_name), GROUP_CONCAT(HEX(column_name) ORDER BY ordinal_position),
    GROUP_CONCAT(IF(data_type = 'float' AND numeric_scale IS NULL AND extra NOT REGEXP 'VIRTUAL|STORED|PERSISTENT',
      HEX(column_name), NULL) ORDER BY ordinal_position) AS floats
  FROM information_schema.columns WHERE table_schema NOT IN ($SYSTEM_SCHEMAS)
  GROUP BY 1, 2 HAVING floats IS NOT NULL ORDER BY 1, 2"
