/* deployment_settings.h - the settings whose best value depends on how a cluster is deployed.
 * `weftctl init` writes them, `weftd --check-config` advises on them, and
 * docs/operations/production-checklist.md is generated from them.
 * Memory: constant. */
#ifndef WEFT_COMMON_DEPLOYMENT_SETTINGS_H
#define WEFT_COMMON_DEPLOYMENT_SETTINGS_H

enum { DEPLOYMENT_SETTINGS_MAX = 8 };

struct deployment_setting {
    const char *key, *json;  /* with the recommended value */
    bool is_in_chart;        /* the Helm chart derives it from its own values */
    const char *consequence; /* of the default, in full sentences */
};

/* Ends with a row whose key is nullptr. */
extern const struct deployment_setting deployment_settings[];

#endif
