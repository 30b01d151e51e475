# Adapts a dump for loading, and never changes its rows. It needs sed -E.
#
# Arguments: none
# Input: the dump of one database
# Output: the dump to load
# Runs: in a scratch container, or on a host as an account other than root

# With pg_dump's empty search path, an index fails if its function uses unqualified names, as in Immich's earthdistance.
1,/^-- Data for Name: /{
  /^SELECT pg_catalog.set_config\('search_path', '', false\);$/d
  b
}

/FROM stdin;$/,/^\\\.$/b

# A constraint or index only warns if existing rows violate it. A running server tolerates such rows, for example after
# an import with disabled triggers. PostgreSQL before 18 refuses NOT VALID for partitioned tables.
/^-- Name: .*; Type: (FK CONSTRAINT|CONSTRAINT|INDEX); Schema: /{
  n
  s/^--$/DO $homelab$ DECLARE problem text; definition text := $homelab_definition$/
  :definition
  n
  /^--$/!b definition
  s/^--$/$homelab_definition$;\
    BEGIN\
      EXECUTE definition;\
    EXCEPTION\
      WHEN foreign_key_violation THEN\
        problem := SQLERRM;\
        BEGIN\
          EXECUTE regexp_replace(definition, ';' || chr(10), ' NOT VALID;');\
          RAISE WARNING 'homelab: all rows were kept, but a foreign key applies only to new rows (NOT VALID): %', problem;\
        EXCEPTION WHEN wrong_object_type OR feature_not_supported THEN\
          RAISE WARNING 'homelab: all rows were kept, but a foreign key was not recreated: %', problem;\
        END;\
      WHEN unique_violation OR exclusion_violation OR invalid_foreign_key THEN\
        RAISE WARNING 'homelab: all rows were kept, but a constraint was not recreated: %', SQLERRM;\
    END $homelab$;/
}
