#pragma once

#include "base/result.hpp"
#include "base/role.hpp"
#include "hive/v1/access.pb.h"
#include "hive/v1/token.pb.h"
#include "wire/gate/access/identity.hpp"
#include "wire/schema/operations.hpp"

namespace hive::schema {

/// Who may do an operation: the one answer for certificates and tokens, on every way into a node. Nodes may do
/// everything, admins everything that is not for nodes alone, readers what clients may and changes nothing; for the
/// others the schema names the roles.
role_set allowed_roles(const v1::Operation& rules);

/// The same for a caller with a scope. An operation is closed to those unless the schema opens it.
role_set allowed_scoped_roles(const v1::Operation& rules);

/// permission_denied, naming the operation and the roles that may, unless `who` has one of them.
result<void> authorize(role_set who, const operation& what);
/// The same, and also if `who` has a scope to which the operation cannot be limited.
result<void> authorize(const gate::identity& who, const operation& what);

/// What a request says about this caller. Empty unless it has a scope or claims.
v1::Caller caller_of(const gate::identity& who);

/// What a token of this role carries; an empty set for UNSPECIFIED and what this version does not know. A submitter is
/// what certificates call a client.
role_set role_of(v1::TokenRole of_token);

}  // namespace hive::schema
