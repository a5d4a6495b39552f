#pragma once

#include "migration/stage.hpp"

/// Internal to migration: a member's tail, which is the entries of its log that it has not applied. The log does not
/// record their outcomes, and today's rules may give other leases and ids than the clients were told.
namespace hive::migration {

/// Whether the tables are a member's, with a log.
bool has_log(core::table_transaction& tables);

/// Whether the tail has an entry for which is_old_entry() is true.
bool has_old_tail(core::table_transaction& tables);

/// Applies the tail under today's rules. If it had commands, takes back the leases of the tasks that it has created,
/// skips the ids that the old rules may have used, and leaves a notice.
position apply_tail(workspace& work);

/// Makes the member fetch the state of any leader that another conversion has made.
position draw_origin(workspace& work);

}  // namespace hive::migration
