openapi: 3.1.0
info:
  title: Upgrades of a server by itself
  version: "3"
  description: |
    A server that imports leaderlast replaces its own program, alone or one member at a time across its cluster.

    HEAD works wherever GET does. What is read carries an ETag: with If-None-Match the answer is 304 while nothing has
    changed, and with `Prefer: wait=N` beside it that answer is held back for up to N seconds, at most 60.

    A server holds 256 such requests of callers with the right run, and 256 of all others. Of those others it also takes
    16 checks and plans at a time. Past these limits the answer is 429 with the Reason TooManyWaiting.

    What changes something, check and plan refuse an option or a body that they do not read.

    Keys are added to answers from release to release, and never renamed or removed: pass over those that you do not know.
servers:
  - url: ../..
    description: The prefix of the API, seen from this file
security:
  - bearer: []
  - basic: []

paths:
  /system/upgrade:
    post:
      summary: Stage an archive and start it in one
      description: For one server only. Needs the rights stage and run.
      parameters:
        - $ref: "#/components/parameters/Reason"
        - $ref: "#/components/parameters/LocalUser"
        - $ref: "#/components/parameters/Digest"
        - $ref: "#/components/parameters/Skip"
      requestBody: { $ref: "#/components/requestBodies/Archive" }
      responses:
        "201": { $ref: "#/components/responses/Staged" }
        default: { $ref: "#/components/responses/Refused" }
  /system/upgrade/:
    get:
      summary: The status page, for browsers
      description: Only where the host has turned it on. It holds no data, and asks for them as everybody does.
      security: []
      responses:
        "200":
          description: The page
          content:
            text/html; charset=utf-8: {}
        default: { $ref: "#/components/responses/Refused" }
  /system/upgrade/login:
    description: >-
      For the status page, and only where that is on. The page splits its login into two shares, and keeps one here for
      15 minutes, so that it outlasts a reload.
    parameters:
      - { name: Upgrade-Login, in: header, required: true, description: A random ID, schema: { type: string, minLength: 32 } }
    post:
      summary: Keep a share
      description: Needs the right status.
      requestBody:
        content:
          application/json:
            schema: { $ref: "#/components/schemas/LoginShare" }
      responses:
        "204": { description: Kept }
        default: { $ref: "#/components/responses/Refused" }
    get:
      summary: Get the share back
      security: []
      responses:
        "200":
          description: The share, or null
          content:
            application/json:
              schema: { $ref: "#/components/schemas/LoginShare" }
        default: { $ref: "#/components/responses/Refused" }
    delete:
      summary: Log out
      security: []
      responses:
        "204": { description: There is no such share any more }
        default: { $ref: "#/components/responses/Refused" }
  /system/upgrade/openapi.yaml:
    get:
      summary: This file
      description: Needs the right status.
      responses:
        "200":
          description: The file
          content:
            application/yaml: {}
        default: { $ref: "#/components/responses/Refused" }
  /system/upgrade/stage:
    post:
      summary: Upload an archive
      description: Needs the right stage, and abort with replace. One upload is taken at a time.
      parameters:
        - $ref: "#/components/parameters/Reason"
        - $ref: "#/components/parameters/LocalUser"
        - $ref: "#/components/parameters/Digest"
        - $ref: "#/components/parameters/Skip"
        - $ref: "#/components/parameters/Forget"
        - $ref: "#/components/parameters/Replace"
        - $ref: "#/components/parameters/FetchByWave"
      requestBody: { $ref: "#/components/requestBodies/Archive" }
      responses:
        "201": { $ref: "#/components/responses/Staged" }
        default: { $ref: "#/components/responses/Refused" }
    delete:
      summary: Remove what is staged, or cancel the run
      description: Needs the right abort.
      parameters:
        - $ref: "#/components/parameters/Reason"
        - $ref: "#/components/parameters/LocalUser"
      responses:
        "204": { $ref: "#/components/responses/Done" }
        default: { $ref: "#/components/responses/Refused" }
  /system/upgrade/run:
    post:
      summary: Start what is staged
      description: Needs the right run.
      parameters:
        - $ref: "#/components/parameters/Reason"
        - $ref: "#/components/parameters/LocalUser"
        - name: plan
          in: query
          description: Start only this plan
          schema: { type: string }
        - $ref: "#/components/parameters/Skip"
        - $ref: "#/components/parameters/Forget"
        - $ref: "#/components/parameters/AllowOutage"
      requestBody:
        description: The same as the query, and what only the body takes
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                plan: { type: string }
                skip: { $ref: "#/components/schemas/Texts" }
                forget: { $ref: "#/components/schemas/Texts" }
                allow_outage: { type: boolean }
                pause_after: { type: integer, minimum: 0, description: Pause once so many members are upgraded }
                bake_time_ns: { type: integer, description: "In place of that of the server; negative for none" }
                rollout: { $ref: "#/components/schemas/Rollout" }
      responses:
        "202": { $ref: "#/components/responses/Begun" }
        default: { $ref: "#/components/responses/Refused" }
  /system/upgrade/exec:
    post:
      summary: Start what is staged, for clients that know this path
      description: In a cluster it upgrades all members. Needs the right run.
      parameters:
        - $ref: "#/components/parameters/Reason"
        - $ref: "#/components/parameters/LocalUser"
      responses:
        "202": { $ref: "#/components/responses/Begun" }
        "204": { $ref: "#/components/responses/Done" }
        default: { $ref: "#/components/responses/Refused" }
  /system/upgrade/pause:
    post:
      summary: Let no further member begin
      description: Needs the right abort or run.
      parameters:
        - $ref: "#/components/parameters/Reason"
        - $ref: "#/components/parameters/LocalUser"
      responses:
        "204": { $ref: "#/components/responses/Done" }
        default: { $ref: "#/components/responses/Refused" }
  /system/upgrade/resume:
    post:
      summary: Let members begin again
      description: Needs the right run.
      parameters:
        - $ref: "#/components/parameters/Reason"
        - $ref: "#/components/parameters/LocalUser"
      responses:
        "204": { $ref: "#/components/responses/Done" }
        default: { $ref: "#/components/responses/Refused" }
  /system/upgrade/retry:
    post:
      summary: Go on after a run that failed
      description: Needs the right run.
      parameters:
        - $ref: "#/components/parameters/Reason"
        - $ref: "#/components/parameters/LocalUser"
        - $ref: "#/components/parameters/Skip"
        - $ref: "#/components/parameters/Forget"
        - $ref: "#/components/parameters/AllowOutage"
      requestBody:
        description: The same as the query
        content:
          application/json: { schema: { $ref: "#/components/schemas/Retry" } }
      responses:
        "202": { $ref: "#/components/responses/Begun" }
        default: { $ref: "#/components/responses/Refused" }
  /system/upgrade/rollback:
    post:
      summary: Go back to the version from before
      description: Needs the right run, and with now the right abort too.
      parameters:
        - $ref: "#/components/parameters/Reason"
        - $ref: "#/components/parameters/LocalUser"
        - name: now
          in: query
          description: Cancel an upgrade that works first
          allowEmptyValue: true
          schema: { $ref: "#/components/schemas/Flag" }
        - name: to
          in: query
          description: The version to go back to. A rollback that would go to another one is refused.
          schema: { type: string }
        - name: restore-data
          in: query
          description: Replace the data by the copy that belongs to the kept program, and put them aside
          allowEmptyValue: true
          schema: { $ref: "#/components/schemas/Flag" }
        - $ref: "#/components/parameters/Skip"
        - $ref: "#/components/parameters/Forget"
        - $ref: "#/components/parameters/AllowOutage"
      requestBody:
        description: The same as the query, and rollout
        content:
          application/json: { schema: { $ref: "#/components/schemas/Rollback" } }
      responses:
        "202": { $ref: "#/components/responses/Begun" }
        default: { $ref: "#/components/responses/Refused" }
  /system/upgrade/rollback/plan:
    post:
      summary: Preview a rollback
      description: >-
        Takes the options and needs the rights of a rollback, and responds with what that would do, or with its
        refusal. Changes nothing. Library version 0.7.0 responds with 404.
      parameters:
        - { name: now, in: query, allowEmptyValue: true, schema: { $ref: "#/components/schemas/Flag" } }
        - { name: to, in: query, schema: { type: string } }
        - { name: restore-data, in: query, allowEmptyValue: true, schema: { $ref: "#/components/schemas/Flag" } }
        - $ref: "#/components/parameters/Skip"
        - $ref: "#/components/parameters/Forget"
        - $ref: "#/components/parameters/AllowOutage"
      requestBody:
        description: The same as the query, and rollout
        content:
          application/json: { schema: { $ref: "#/components/schemas/Rollback" } }
      responses:
        "200":
          description: The rollback would be accepted
          content:
            application/json: { schema: { $ref: "#/components/schemas/RollbackPlan" } }
        default: { $ref: "#/components/responses/Refused" }
  /system/upgrade/commit:
    post:
      summary: Give up the way back
      description: Needs the right run.
      parameters:
        - $ref: "#/components/parameters/Reason"
        - $ref: "#/components/parameters/LocalUser"
      responses:
        "204": { $ref: "#/components/responses/Done" }
        default: { $ref: "#/components/responses/Refused" }
  /system/upgrade/restart:
    post:
      summary: Restart the members one at a time
      description: >-
        Needs the right run. Upgrade-Run has the ID of the restart. The same request returns the same ID while that
        restart is in progress, and begins another one afterwards. If the reply is lost, check the status.
      parameters:
        - name: Upgrade-Follows
          in: header
          description: The ID of the last restart, or none. If the record has another, the reason is RestartInProgress.
          schema: { type: string }
        - $ref: "#/components/parameters/Reason"
        - $ref: "#/components/parameters/LocalUser"
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                members: { type: array, items: { type: string }, description: All if empty }
                skip: { type: array, items: { type: string }, description: IDs of checks }
                allow_outage: { type: boolean }
                installed: { type: boolean, description: Start the file at each member's path; needs PRODUCT_NO_UPGRADE }
                allow_downgrade: { type: boolean, description: That file may have an older version }
                stagger_ns: { type: integer, minimum: 0, description: The time to leave between two members }
      responses:
        "202": { $ref: "#/components/responses/Begun" }
        default: { $ref: "#/components/responses/Refused" }
    delete:
      summary: Cancel a rolling restart or a drain
      description: Needs the right abort. Returns at once, removes nothing, and has no effect if the restart has ended.
      parameters:
        - { name: id, in: query, required: true, description: Of the restart, schema: { type: string } }
        - $ref: "#/components/parameters/Reason"
        - $ref: "#/components/parameters/LocalUser"
      responses:
        "204": { $ref: "#/components/responses/Done" }
        default: { $ref: "#/components/responses/Refused" }
  /system/upgrade/drain:
    post:
      summary: Ask whether a member may be stopped, and reserve its absence
      description: >-
        Needs the right run. The answer is 204 once the member is drained and may be stopped. Until then it is 429 with
        the reason DrainPending; repeat the request then, and after a 503. Any other refusal is final.
      parameters:
        - $ref: "#/components/parameters/Reason"
        - $ref: "#/components/parameters/LocalUser"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [member]
              properties:
                member: { type: string, description: ID of the member that will be stopped }
                skip: { type: array, items: { type: string }, description: IDs of checks }
                allow_outage: { type: boolean }
                follows: { type: string, description: "ID of a failed restart or drain that the caller has seen, or none" }
                withdraw: { type: boolean, description: Give up the drain unless it is reserved; 204 then permits nothing }
      responses:
        "204": { $ref: "#/components/responses/Done" }
        default: { $ref: "#/components/responses/Refused" }
  /system/upgrade/schema-unchanged:
    post:
      summary: Declare that a failed migration in a fleet has left the schema unchanged
      description: Needs the rights abort and run. Restores the limit from before that NoWayBack, and cancels its upgrade.
      parameters:
        - { name: version, in: query, required: true, description: That has called NoWayBack, schema: { type: string } }
        - $ref: "#/components/parameters/Reason"
        - $ref: "#/components/parameters/LocalUser"
      responses:
        "204": { $ref: "#/components/responses/Done" }
        default: { $ref: "#/components/responses/Refused" }
  /system/upgrade/status:
    get:
      summary: How far it is
      description: Needs the right status.
      parameters:
        - name: view
          in: query
          description: 1 is the profile, 2 the status. `Accept` with the type of the status asks for that as well.
          schema: { type: string, enum: ["1", "2"] }
        - $ref: "#/components/parameters/IfNoneMatch"
        - $ref: "#/components/parameters/Prefer"
      responses:
        "200":
          description: The one or the other
          headers: { ETag: { $ref: "#/components/headers/ETag" } }
          content:
            application/json:
              schema:
                anyOf:
                  - $ref: "#/components/schemas/Status"
                  - $ref: "#/components/schemas/Profile"
        "304": { $ref: "#/components/responses/Unchanged" }
        "307": { $ref: "#/components/responses/Elsewhere" }
        "503":
          description: |
            The record cannot be reached. With view 2, a member without a quorum or its database responds within
            three seconds, and adds all keys of a Status to those of the Error.
          content:
            application/json:
              schema:
                anyOf:
                  - $ref: "#/components/schemas/Error"
                  - type: object
                    additionalProperties: true
                    required: [Reason, Messages, stale, members, situation]
        default: { $ref: "#/components/responses/Refused" }
  /system/upgrade/history:
    get:
      summary: How the last runs have ended
      description: Twenty at most, the latest first. Needs the right status.
      parameters:
        - $ref: "#/components/parameters/IfNoneMatch"
        - $ref: "#/components/parameters/Prefer"
      responses:
        "200":
          description: The runs
          headers:
            ETag: { $ref: "#/components/headers/ETag" }
          content:
            application/json:
              schema: { type: array, items: { $ref: "#/components/schemas/Ending" } }
        "304": { $ref: "#/components/responses/Unchanged" }
        default: { $ref: "#/components/responses/Refused" }
  /system/upgrade/available:
    post:
      summary: What the feed offers
      description: Needs the right status. For a caller with the right run the server reads the feed first.
      responses:
        "200":
          description: The releases, and why they wait
          content:
            application/json: { schema: { $ref: "#/components/schemas/Feed" } }
        default: { $ref: "#/components/responses/Refused" }
  /system/upgrade/latest:
    post:
      summary: Download and stage a release of the feed
      description: Needs the rights stage and run. The status shows how far it is. Nothing is started.
      parameters:
        - $ref: "#/components/parameters/Reason"
        - $ref: "#/components/parameters/LocalUser"
      requestBody:
        content:
          application/json:
            schema:
              type: object
              properties:
                version: { type: string, description: The latest if it is left out }
                skip: { $ref: "#/components/schemas/Texts" }
                forget: { $ref: "#/components/schemas/Texts" }
                rollout:
                  type: object
                  additionalProperties: false
                  properties:
                    fetch_by_wave: { type: boolean, description: As in Rollout }
      responses:
        "202":
          description: The download is on record
          content:
            application/json: { schema: { $ref: "#/components/schemas/Download" } }
        default: { $ref: "#/components/responses/Refused" }
  /system/upgrade/auto:
    post:
      summary: Say what the cluster does by itself
      description: Needs the rights stage and run.
      parameters:
        - $ref: "#/components/parameters/Reason"
        - $ref: "#/components/parameters/LocalUser"
      requestBody:
        required: true
        content:
          application/json: { schema: { $ref: "#/components/schemas/Policy" } }
      responses:
        "200":
          description: The policy, with its defaults
          content:
            application/json: { schema: { $ref: "#/components/schemas/Policy" } }
        default: { $ref: "#/components/responses/Refused" }
  /system/upgrade/check:
    get:
      summary: Would it work
      description: Needs the right status. Nothing is changed.
      parameters:
        - $ref: "#/components/parameters/Skip"
        - $ref: "#/components/parameters/Forget"
        - $ref: "#/components/parameters/Probe"
        - $ref: "#/components/parameters/Installed"
        - $ref: "#/components/parameters/AllowOutage"
        - $ref: "#/components/parameters/BakeTime"
        - $ref: "#/components/parameters/Waves"
        - $ref: "#/components/parameters/ByZone"
        - $ref: "#/components/parameters/MaxDown"
        - $ref: "#/components/parameters/MaxFailures"
        - $ref: "#/components/parameters/FetchByWave"
      responses:
        "200":
          description: What was found
          headers: { Upgrade-Rollout: { $ref: "#/components/headers/Rollout" } }
          content:
            application/json: { schema: { $ref: "#/components/schemas/CheckReport" } }
        default: { $ref: "#/components/responses/Refused" }
    post:
      summary: Would it work, with an archive that is not here yet
      requestBody: { $ref: "#/components/requestBodies/Head" }
      description: Needs the right status. Nothing is changed.
      parameters:
        - $ref: "#/components/parameters/Skip"
        - $ref: "#/components/parameters/Forget"
        - $ref: "#/components/parameters/Replace"
        - $ref: "#/components/parameters/Probe"
        - $ref: "#/components/parameters/Installed"
        - $ref: "#/components/parameters/AllowOutage"
        - $ref: "#/components/parameters/BakeTime"
        - $ref: "#/components/parameters/Waves"
        - $ref: "#/components/parameters/ByZone"
        - $ref: "#/components/parameters/MaxDown"
        - $ref: "#/components/parameters/MaxFailures"
        - $ref: "#/components/parameters/FetchByWave"
      responses:
        "200":
          description: What was found
          headers: { Upgrade-Rollout: { $ref: "#/components/headers/Rollout" } }
          content:
            application/json: { schema: { $ref: "#/components/schemas/CheckReport" } }
        default: { $ref: "#/components/responses/Refused" }
  /system/upgrade/plan:
    get:
      summary: What a run would do
      description: Needs the right status. Nothing is changed.
      parameters:
        - $ref: "#/components/parameters/Skip"
        - $ref: "#/components/parameters/Forget"
        - $ref: "#/components/parameters/Probe"
        - $ref: "#/components/parameters/AllowOutage"
        - $ref: "#/components/parameters/BakeTime"
        - $ref: "#/components/parameters/Waves"
        - $ref: "#/components/parameters/ByZone"
        - $ref: "#/components/parameters/MaxDown"
        - $ref: "#/components/parameters/MaxFailures"
        - $ref: "#/components/parameters/FetchByWave"
      responses:
        "200":
          description: The plan
          headers: { Upgrade-Rollout: { $ref: "#/components/headers/Rollout" } }
          content:
            application/json: { schema: { $ref: "#/components/schemas/PlanReport" } }
        default: { $ref: "#/components/responses/Refused" }
    post:
      summary: What a run would do, with an archive that is not here yet
      requestBody: { $ref: "#/components/requestBodies/Head" }
      description: Needs the right status. Nothing is changed.
      parameters:
        - $ref: "#/components/parameters/Skip"
        - $ref: "#/components/parameters/Forget"
        - $ref: "#/components/parameters/Probe"
        - $ref: "#/components/parameters/AllowOutage"
        - $ref: "#/components/parameters/BakeTime"
        - $ref: "#/components/parameters/Waves"
        - $ref: "#/components/parameters/ByZone"
        - $ref: "#/components/parameters/MaxDown"
        - $ref: "#/components/parameters/MaxFailures"
        - $ref: "#/components/parameters/FetchByWave"
      responses:
        "200":
          description: The plan
          headers: { Upgrade-Rollout: { $ref: "#/components/headers/Rollout" } }
          content:
            application/json: { schema: { $ref: "#/components/schemas/PlanReport" } }
        default: { $ref: "#/components/responses/Refused" }
  /system/upgrade/peer/report:
    get:
      summary: What a member says of itself
      description: For other members. Needs the right peer.
      responses:
        "200":
          description: The report
          content:
            application/json: { schema: { $ref: "#/components/schemas/PeerReport" } }
        default: { $ref: "#/components/responses/Refused" }
  /system/upgrade/peer/check:
    post:
      summary: Judge the machine of this member alone
      description: For other members. Needs the right peer.
      parameters:
        - name: rollback
          in: query
          description: Check whether this member can go back to that version, and nothing else
          schema: { type: string }
        - name: restore-data
          in: query
          description: It would go back with the copy of its data
          schema: { $ref: "#/components/schemas/Flag" }
        - name: unattended
          in: query
          description: The rollback is automatic, so no operator confirms its warnings
          schema: { $ref: "#/components/schemas/Flag" }
        - $ref: "#/components/parameters/Skip"
        - $ref: "#/components/parameters/Forget"
        - $ref: "#/components/parameters/Probe"
        - $ref: "#/components/parameters/AllowOutage"
      requestBody: { $ref: "#/components/requestBodies/Head" }
      responses:
        "200":
          description: What was found
          content:
            application/json: { schema: { $ref: "#/components/schemas/CheckReport" } }
        default: { $ref: "#/components/responses/Refused" }
  /system/upgrade/peer/feed:
    get:
      summary: The feed as a member has it
      description: For other members. Needs the right peer.
      responses:
        "200":
          description: The signed file
          content:
            application/json: { schema: { $ref: "#/components/schemas/SignedFeed" } }
        default: { $ref: "#/components/responses/Refused" }
    post:
      summary: The same, after the member has read its source
      description: For other members. Needs the right peer.
      responses:
        "200":
          description: The signed file
          content:
            application/json: { schema: { $ref: "#/components/schemas/SignedFeed" } }
        default: { $ref: "#/components/responses/Refused" }
  /system/upgrade/peer/bake:
    delete:
      summary: End the bake time of a member, before a commit
      description: For other members. Needs the right peer.
      responses:
        "204": { $ref: "#/components/responses/Done" }
        default: { $ref: "#/components/responses/Refused" }
  /system/upgrade/peer/question:
    post:
      summary: Ask a member about its replica and its leadership
      description: For other members, which alone interpret both objects. Needs the right peer.
      requestBody:
        content:
          application/json: { schema: { type: object } }
      responses:
        "200":
          description: The answer
          content:
            application/json: { schema: { type: object } }
        default: { $ref: "#/components/responses/Refused" }
  /system/upgrade/peer/look:
    post:
      summary: Have a member look at the record
      description: For other members. Needs the right peer.
      responses:
        "204": { $ref: "#/components/responses/Done" }
        default: { $ref: "#/components/responses/Refused" }
  /system/upgrade/peer/blob/{digest}:
    get:
      summary: An archive that the record names
      description: For other members. Needs the right peer.
      parameters:
        - name: digest
          in: path
          required: true
          schema: { type: string }
        - name: Range
          in: header
          schema: { type: string }
      responses:
        "200": { $ref: "#/components/responses/Bytes" }
        "206": { $ref: "#/components/responses/Bytes" }
        default: { $ref: "#/components/responses/Refused" }
  /profiles:
    get:
      summary: The record, as a list of one profile or none
      description: Needs the right status.
      parameters:
        - $ref: "#/components/parameters/IfNoneMatch"
        - $ref: "#/components/parameters/Prefer"
      responses:
        "200":
          description: The list
          headers: { ETag: { $ref: "#/components/headers/ETag" } }
          content:
            application/json:
              schema: { type: array, items: { $ref: "#/components/schemas/Profile" } }
        "304": { $ref: "#/components/responses/Unchanged" }
        "307": { $ref: "#/components/responses/Elsewhere" }
        default: { $ref: "#/components/responses/Refused" }
  /profiles/{name}:
    parameters: [{ $ref: "#/components/parameters/Name" }]
    get:
      summary: The record as a profile
      description: Needs the right status.
      parameters:
        - $ref: "#/components/parameters/IfNoneMatch"
        - $ref: "#/components/parameters/Prefer"
      responses:
        "200":
          description: The profile
          headers: { ETag: { $ref: "#/components/headers/ETag" } }
          content:
            application/json: { schema: { $ref: "#/components/schemas/Profile" } }
        "304": { $ref: "#/components/responses/Unchanged" }
        "307": { $ref: "#/components/responses/Elsewhere" }
        default: { $ref: "#/components/responses/Refused" }
  /profiles/{name}/params:
    parameters: [{ $ref: "#/components/parameters/Name" }]
    get:
      summary: The parameters of the profile
      description: Needs the right status.
      parameters:
        - $ref: "#/components/parameters/IfNoneMatch"
        - $ref: "#/components/parameters/Prefer"
      responses:
        "200":
          description: The parameters
          headers: { ETag: { $ref: "#/components/headers/ETag" } }
          content:
            application/json: { schema: { $ref: "#/components/schemas/Params" } }
        "304": { $ref: "#/components/responses/Unchanged" }
        "307": { $ref: "#/components/responses/Elsewhere" }
        default: { $ref: "#/components/responses/Refused" }
  /profiles/{name}/params/{key}:
    parameters:
      - $ref: "#/components/parameters/Name"
      - { name: key, in: path, required: true, schema: { type: string } }
    get:
      summary: One parameter, as a bare value
      description: Needs the right status.
      parameters:
        - $ref: "#/components/parameters/IfNoneMatch"
        - $ref: "#/components/parameters/Prefer"
      responses:
        "200":
          description: The value
          headers: { ETag: { $ref: "#/components/headers/ETag" } }
          content:
            application/json: { schema: {} }
        "304": { $ref: "#/components/responses/Unchanged" }
        "307": { $ref: "#/components/responses/Elsewhere" }
        default: { $ref: "#/components/responses/Refused" }

components:
  securitySchemes:
    bearer: { type: http, scheme: bearer }
    basic: { type: http, scheme: basic }

  headers:
    ETag: { schema: { type: string } }
    Rollout:
      description: The server has read waves, by-zone, max-down or max-failures.
      schema: { type: string }

  parameters:
    Reason:
      name: Upgrade-Reason
      in: header
      description: Why, for the history. One line of at most 200 bytes, as percent-encoded UTF-8. The header Upgrade-Note confirms it
      schema: { type: string }
    LocalUser:
      name: Upgrade-Local-User
      in: header
      description: The caller's name on its own machine, in the same form; at most 64 bytes
      schema: { type: string }
    Name: { name: name, in: path, required: true, description: rackn-system-upgrade-tracking, schema: { type: string } }
    Digest:
      name: sha256
      in: query
      description: Digest of the body, in hex. The header Content-Digest does the same.
      schema: { type: string }
    Skip:
      name: skip
      in: query
      description: Id of a check to go on without
      schema: { $ref: "#/components/schemas/Texts" }
    Forget:
      name: forget
      in: query
      description: A member that is gone for good, and is not waited for. In a rollback also one that cannot go back.
      schema: { $ref: "#/components/schemas/Texts" }
    Replace:
      name: replace
      in: query
      description: Run whose staged archive this one replaces, unless that run has begun
      schema: { type: string }
    Probe:
      name: probe
      in: query
      description: Start the new program of what is staged once, as a run does first; for who has the right run
      schema: { $ref: "#/components/schemas/Flag" }
    Installed:
      name: installed
      in: query
      description: Check a restart into the installed files instead of an upgrade
      schema: { $ref: "#/components/schemas/Flag" }
    AllowOutage:
      name: allow-outage
      in: query
      description: Although nobody can write while a member restarts
      allowEmptyValue: true
      schema: { $ref: "#/components/schemas/Flag" }
    BakeTime: { name: bake-time, in: query, description: A duration such as 1h, schema: { type: string } }
    Waves: { name: waves, in: query, description: As in Rollout, schema: { type: string } }
    ByZone: { name: by-zone, in: query, description: As in Rollout, allowEmptyValue: true, schema: { $ref: "#/components/schemas/Flag" } }
    MaxDown: { name: max-down, in: query, description: As in Rollout, schema: { type: string } }
    MaxFailures: { name: max-failures, in: query, description: As in Rollout, schema: { type: integer } }
    FetchByWave: { name: fetch-by-wave, in: query, description: As in Rollout, allowEmptyValue: true, schema: { $ref: "#/components/schemas/Flag" } }
    IfNoneMatch: { name: If-None-Match, in: header, schema: { type: string } }
    Prefer: { name: Prefer, in: header, description: wait=N, schema: { type: string } }

  requestBodies:
    Archive:
      required: true
      content:
        application/octet-stream: {}
        application/zip: {}
        application/gzip: {}
    Head:
      description: The head of an archive that is not here yet, at most 2 MiB; what is staged without it
      content:
        application/json: { schema: { $ref: "#/components/schemas/Head" } }

  responses:
    Done: { description: It is on record }
    Unchanged:
      description: Nothing has changed
      headers: { ETag: { $ref: "#/components/headers/ETag" } }
    Elsewhere:
      description: Ask again there, on a new connection
      headers: { Location: { required: true, schema: { type: string } } }
    Begun:
      description: The run begins, or works already
      headers:
        Upgrade-Run: { required: true, description: Its id, schema: { type: string } }
    Staged:
      description: The archive is staged
      content:
        application/json: { schema: { $ref: "#/components/schemas/BlobInfo" } }
    Bytes:
      description: The archive, or a part of it
      content:
        application/octet-stream: {}
    Refused:
      description: |
        A no with a name. 401: not known who asks. 403: may not, or the archive is not signed by a trusted key.
        404: nothing there. 409: not in this state, or not ready. 413, 507: too large, no room. 422: not acceptable.
        429: somebody else is at it, or too many requests wait. 501: not on this server.
        503: the record or a member cannot be reached.
      headers:
        Retry-After: { description: With 429; seconds after which to ask again, schema: { type: integer } }
      content:
        application/json: { schema: { $ref: "#/components/schemas/Error" } }

  schemas:
    Note:
      type: object
      description: What a caller has said. Nobody has verified it
      properties:
        reason: { type: string }
        local_user: { type: string }
    LoginShare:
      type: object
      additionalProperties: false
      properties:
        share: { type: [string, "null"], description: Base64 }
    Texts: { type: array, items: { type: string } }
    TextsOrNull: { type: [array, "null"], items: { type: string } }
    Text: { type: [string, "null"] }
    Time: { type: string, format: date-time }
    TimeOrNull: { type: [string, "null"], format: date-time }
    Flag: { type: string, enum: ["", "0", "1", "false", "true"] }

    Error:
      type: object
      required: [Model, Key, Type, Messages, Code]
      properties:
        Model: { type: string, description: system or profiles }
        Key: { type: string }
        Type: { type: string, description: What sort of no it is; Internal if the server failed }
        Messages: { type: array, minItems: 1, items: { type: string }, description: "What happened; the checks that failed; what to do" }
        Code: { type: integer, description: The status of the answer }
        Reason: { type: string, description: "One word for programs, never renamed" }
        Remedy: { type: string }
        Member: { type: string }
        Gate: { type: string }
        Until: { $ref: "#/components/schemas/Time" }
        Checks: { type: array, items: { $ref: "#/components/schemas/Check" } }
    Ending:
      type: object
      required: [id, product, kind, from, to, ended_at, result, text]
      properties:
        id: { type: string, description: Of the run }
        product: { type: string }
        kind: { type: string, enum: [upgrade, rollback] }
        by: { type: string }
        from: { type: string, description: Version }
        to: { type: string, description: Version }
        started_at: { $ref: "#/components/schemas/Time" }
        ended_at: { $ref: "#/components/schemas/Time" }
        result: { type: string, enum: [finished, failed, cancelled] }
        reason: { type: string }
        failed_member: { type: string }
        member: { type: string, description: "Set if the entry is no run, but a rollback of this one member" }
        text: { type: string, description: One line for people }
        note: { $ref: "#/components/schemas/Note" }
        cancelled_by: { type: string }
        cancel_note: { $ref: "#/components/schemas/Note" }
        analysis: { $ref: "#/components/schemas/Analysis" }
        cut: { $ref: "#/components/schemas/CutWork" }
        data:
          type: object
          description: What became of the data of a member that went back; of several, the one that needs most attention
          required: [run, member, outcome, text]
          properties:
            run: { type: string }
            member: { type: string }
            outcome: { $ref: "#/components/schemas/DataOutcome" }
            text: { type: string }
            rest: { type: string, description: "Path of the copy that was not used, or of what was put aside" }
            set_aside: { type: boolean, description: "A restored copy has replaced later writes, on this or another member" }
    Analysis:
      type: object
      description: Canary analysis on one member; see docs/reference/canary.md. It may name a router pattern, but no path.
      required: [run, member, version, verdict, at, text, before, after]
      properties:
        run: { type: string, description: ID of the upgrade; its retries keep it }
        member: { type: string }
        version: { type: string, description: Of the new binary }
        verdict: { type: string, description: "pending, passed, not-judged, degraded or failed" }
        at: { $ref: "#/components/schemas/Time" }
        crashes: { type: integer, description: Set if crashes are the reason for the verdict }
        final: { type: boolean, description: Set if no later result supersedes the verdict }
        findings: { type: array, items: { type: string }, description: Opaque keys of the findings that resume accepts }
        last_good: { type: string, description: Set if the binary is degraded only in comparison with this earlier version }
        text: { type: string, description: Explains the verdict; continues a sentence that begins with the version }
        before: { $ref: "#/components/schemas/Traffic" }
        after: { $ref: "#/components/schemas/Traffic" }
    Traffic:
      type: object
      description: The requests of one member over a period, without health checks and unknown paths
      required: [seconds, requests, failed, rejected, latency_ns]
      properties:
        seconds: { type: integer, description: Length of the period }
        requests: { type: integer }
        failed: { type: integer, description: "With 5xx, a panic, an error or no response" }
        rejected: { type: integer, description: "With 4xx, or a redirect of a GET" }
        latency_ns: { type: integer, description: Geometric mean of the successful requests; 0 if there were none }
        series:
          type: array
          description: Equal parts of the period, the oldest first; omitted from the history
          items:
            type: object
            required: [requests]
            properties:
              requests: { type: integer }
              failed: { type: integer }
              rejected: { type: integer }
              latency_ns: { type: integer }
    DataOutcome:
      type: string
      enum: [kept, unchecked, replaced]
    Data:
      type: object
      description: The data of a member, and what the library keeps of them
      required: [path, copies, aside]
      properties:
        path: { type: string }
        outcome: { $ref: "#/components/schemas/DataOutcome" }
        text: { type: string }
        rest: { type: string }
        copies: { $ref: "#/components/schemas/DataFiles" }
        aside: { $ref: "#/components/schemas/DataFiles" }
        replicated: { type: boolean }
    DataFiles:
      type: array
      items:
        type: object
        required: [path, written_at, size]
        properties:
          path: { type: string }
          version: { type: string }
          written_at: { $ref: "#/components/schemas/Time" }
          size: { type: integer }
    Retry:
      type: object
      additionalProperties: false
      properties:
        skip: { $ref: "#/components/schemas/Texts" }
        forget: { $ref: "#/components/schemas/Texts" }
        allow_outage: { type: boolean }
    Rollback:
      type: object
      additionalProperties: false
      properties:
        skip: { $ref: "#/components/schemas/Texts" }
        forget: { $ref: "#/components/schemas/Texts" }
        allow_outage: { type: boolean }
        now: { type: boolean }
        to: { type: string }
        restore_data: { type: boolean }
        rollout: { $ref: "#/components/schemas/Rollout" }
    Rollout:
      type: object
      description: Waves and their limits. What a request leaves out is the default of the server.
      additionalProperties: false
      properties:
        waves: { type: string, description: "Sizes such as 1,5%,25%; the first is the canary, the last repeats" }
        by_zone: { type: boolean, description: Never touch two zones at once }
        max_down: { type: string, description: "Members that may be out of service at a time, such as 3 or 10%" }
        max_failures: { type: integer, description: "Members that may fail before the run does; in a request, negative for none" }
        fetch_by_wave: { type: boolean, description: "Members of a fleet fetch the release in the order of their waves; it takes effect at the upload" }
    Waves:
      type: object
      description: How a run with a rollout goes through its members
      required: [rollout, sizes, current, at_once, left_ns]
      properties:
        rollout: { $ref: "#/components/schemas/Rollout" }
        sizes: { type: [array, "null"], items: { type: integer }, description: "Members of each wave, as far as can be foreseen" }
        current: { type: integer, description: "Wave that was begun last, from 1; 0 before the first" }
        at_once: { type: integer, description: Most turns in flight at a time }
        left_ns: { type: integer, description: "Estimate, without pauses" }
        notes: { $ref: "#/components/schemas/Texts" }
        failed: { $ref: "#/components/schemas/Texts" }
    BlobInfo:
      type: object
      required: [Path, Size]
      properties:
        Path: { type: string, description: Digest of the archive }
        Size: { type: integer }
        Staged:
          type: object
          required: [Run, Release, Already]
          properties:
            Run: { type: string }
            Release: { $ref: "#/components/schemas/Release" }
            Already: { type: boolean }
            FetchByWave: { type: boolean, description: The members fetch it during the run }
            Stored: { type: boolean, description: A fleet has stored it for its members; nothing is staged }
    Head:
      type: object
      properties:
        sums: { type: [string, "null"], format: byte }
        signatures: { type: [object, "null"], additionalProperties: { type: string, format: byte } }
        manifest: { type: [string, "null"], format: byte }
        sizes: { type: [object, "null"], additionalProperties: { type: integer } }
        size: { type: integer }
    Platform:
      type: object
      required: [os, arch]
      properties:
        os: { type: string }
        arch: { type: string }
        variant: { type: string }
    Release:
      type: object
      required: [manifest, sums, archive, size]
      properties:
        manifest:
          type: object
          required: [product, version, counter]
          properties:
            product: { type: string }
            version: { type: string }
            counter: { type: integer }
            created: { $ref: "#/components/schemas/Time" }
            expires: { $ref: "#/components/schemas/Time" }
        sums: { type: string }
        archive: { type: string }
        size: { type: integer }
        unpacked: { type: integer }
        files:
          type: [array, "null"]
          items:
            type: object
            properties:
              name: { type: string }
              digest: { type: string }
              size: { type: integer }
              platform: { $ref: "#/components/schemas/Platform" }
        signed_by: { $ref: "#/components/schemas/TextsOrNull" }
        unsigned: { type: boolean }
    Check:
      type: object
      required: [id, severity, result, title]
      properties:
        id: { type: string }
        member: { type: string }
        severity: { type: string, description: blocker or warning }
        result: { type: string, description: "pass, fail, not-run or skipped" }
        title: { type: string }
        seen: { type: string }
        why: { type: string }
        fix:
          type: object
          properties:
            text: { type: string }
            command: { type: string, description: Ready to paste }
            where: { type: string, description: Member to run it on }
        skippable: { type: boolean, description: whether it makes sense to go on without it }
        objector: { type: string, description: The version whose Startable hook has failed the check }
        reason: { type: string }
        at: { $ref: "#/components/schemas/Time" }
    Checks: { type: [array, "null"], items: { $ref: "#/components/schemas/Check" } }
    CheckReport:
      type: object
      required: [ready, product, version, checks]
      properties:
        excluded: { type: array, items: { type: string }, description: The members that take no part }
        ready: { type: boolean }
        installed: { type: boolean, description: The report is about restart --installed }
        product: { type: string }
        version: { type: string }
        program: { type: string }
        platform: { $ref: "#/components/schemas/Platform" }
        archive: { $ref: "#/components/schemas/Release" }
        members:
          type: [array, "null"]
          items:
            type: object
            properties:
              id: { type: string }
              role: { type: string }
              version: { type: string }
              healthy: { type: boolean }
        checks: { $ref: "#/components/schemas/Checks" }
        rollback:
          type: object
          description: Only for a member that asked about a rollback. Why this one cannot go back; empty if it can.
          properties:
            reason: { type: string }
            message: { type: string }
            remedy: { type: string }
    RollbackPlan:
      type: object
      required: [action]
      properties:
        action:
          type: string
          description: "start; queue, which first cancels the upgrade in progress; or none, if nothing would change"
        to: { type: string, description: Send it with the rollback to get no other version }
        moves:
          type: array
          items:
            type: object
            properties:
              from: { type: string }
              members: { type: array, items: { type: string } }
              to: { type: string }
        effects: { type: array, items: { type: string }, description: "Who rolls back, who stays, and what else changes" }
        data: { type: array, items: { type: string }, description: The data that would be replaced by a copy }
        warnings: { type: array, items: { type: string } }
        risky: { type: boolean, description: A warning needs a confirmation of its own }
    PlanReport:
      type: object
      required: [id, to, ready]
      properties:
        id: { type: string }
        product: { type: string }
        from: { type: string }
        to: { type: string }
        voters: { type: integer }
        quorum: { type: integer }
        fleet: { type: boolean, description: "Members come and go; quorum is how many must serve beside one that restarts" }
        excluded: { type: array, items: { type: string }, description: The members that take no part and have no step }
        steps:
          type: [array, "null"]
          items:
            type: object
            properties:
              member: { type: string }
              addr: { type: string }
              from: { type: string }
              to: { type: string }
              digest_now: { type: string }
              digest_then: { type: string }
              because: { type: string }
              last_time_ns: { type: integer }
              zone: { type: string }
        limits:
          type: object
          properties:
            member_ns: { type: integer }
            min_healthy_ns: { type: integer }
        cost: { $ref: "#/components/schemas/TextsOrNull" }
        way_back: { type: string }
        older_libraries: { type: [array, "null"], items: { type: object }, description: Always empty }
        data: { $ref: "#/components/schemas/TextsOrNull" }
        ready: { type: boolean }
        archive: { $ref: "#/components/schemas/Release" }
        problems: { $ref: "#/components/schemas/Checks" }
        bake: { $ref: "#/components/schemas/Texts" }
        waves: { $ref: "#/components/schemas/Waves" }
    PeerReport:
      type: object
      required: [member, boot, version, ready]
      properties:
        member: { type: string }
        boot: { type: string }
        version: { type: string }
        program: { type: string }
        platform: { type: string }
        previous: { type: string }
        revoked: { $ref: "#/components/schemas/TextsOrNull" }
        reads: { type: [array, "null"], items: { type: integer } }
        writes: { type: integer }
        ready: { type: boolean }
        trouble: { type: string }
        ready_timed_out: { type: boolean }
        stopping: { type: boolean }
        journal: { type: string }
        leader: { type: string }
        at: { $ref: "#/components/schemas/Time" }
        features: { $ref: "#/components/schemas/Texts" }
        at_path: { type: string }
        packaged: { type: boolean }
        committing_since: { type: string, format: date-time }
        installed: { type: string, description: Digest of the file at its path }
        uptime_ns: { type: integer }
        startable_hook: { type: boolean }
        program_path: { type: string }
        output: { type: array, items: { type: string } }
        output_of: { type: string, description: "the run that output is of" }
        route: { type: string, description: "as in the analysis of the status, for the result of this member" }
        members: { $ref: "#/components/schemas/Texts" }
        data: { $ref: "#/components/schemas/Data" }
        data_obstacle: { $ref: "#/components/schemas/DataObstacle" }
        room:
          type: object
          properties:
            free: { type: integer }
            most: { type: integer }
        floor: { type: integer }
        on_trial: { type: boolean }
        no_way_back: { type: boolean }
        failed: { $ref: "#/components/schemas/Texts" }
        bake: { $ref: "#/components/schemas/Bake" }
        observation: { $ref: "#/components/schemas/Bake" }
        old_processes: { $ref: "#/components/schemas/OldProcesses" }
        damaged: { type: string, description: As in the status }
        snapshot_restore: { type: string, description: As in the status }
        bad_tls_files: { type: boolean, description: As in the status }
        ran: { $ref: "#/components/schemas/Texts" }
        feed:
          type: object
          properties:
            serial: { type: integer }
            checked_at: { $ref: "#/components/schemas/Time" }
            failures: { type: integer }
            problem: { $ref: "#/components/schemas/Waiting" }
            obstacle: { $ref: "#/components/schemas/Waiting" }
            obstacle_version: { type: string }
            received: { type: integer }
            cache_age_ns: { type: integer }
    SignedFeed:
      type: object
      properties:
        file: { type: [string, "null"], description: In base64 }
        seen: { type: [object, "null"], additionalProperties: { type: string } }
    Bake:
      type: object
      description: The bake time of a member, or its whole observation of a new version
      properties:
        version: { type: string }
        until: { type: string, format: date-time, description: Left out once it is over }
        crashes: { type: integer }
        alarm: { type: string }
        returned: { type: boolean, description: "A rollback had restored the version, and the member has returned to the newer one" }
        no_rollback: { type: boolean, description: The version cannot be rolled back automatically }
    DataObstacle:
      type: object
      description: The previous binary is known not to start with the data as they are
      properties:
        version: { type: string }
        unvouched: { type: boolean, description: Only a hook is missing to confirm that it can read a database }
    OldProcesses:
      type: array
      description: The processes that still run after a hand-over, the oldest first
      items:
        type: object
        properties:
          pid: { type: integer }
          version: { type: string }
          state: { type: string, description: "standby, finishing or stopping" }
          since: { $ref: "#/components/schemas/Time" }
          until: { type: string, format: date-time, description: "When its connections are closed, or else its stop is cut" }
          connections: { type: integer }
          jobs: { type: integer }
          in_stop: { type: boolean, description: It waits for the stop functions of the application }
          accepting: { type: boolean, description: "It has the clients, because the new process has stepped aside" }
          because: { type: string, description: "Why the new process has stepped aside, such as: is not ready yet" }
    Policy:
      type: object
      required: [mode]
      properties:
        mode: { type: string, description: "off, notify, download or install" }
        channel: { type: string, description: Followed besides stable }
        window: { type: string, description: "Such as Sat,Sun 02:00 2h Europe/Berlin" }
        only: { type: string, description: "patch, minor or major" }
        min_age_ns: { type: integer, description: Negative for none }
        bake_time_ns: { type: integer, description: Negative for none }
        rollout: { $ref: "#/components/schemas/Rollout" }
        wariness: { type: number, description: From 0 to 1 }
        retry_rolled_back:
          type: boolean
          description: Give a release that was rolled back automatically two more automatic tries, a day apart
        by: { type: string, description: Set by the server }
    Download:
      type: object
      properties:
        version: { type: string }
        digest: { type: string }
        size: { type: integer }
        received: { type: integer }
        member: { type: string }
        by: { type: string }
        warning: { type: string, description: What to know before starting the upgrade }
        run: { type: string, description: As which it was staged }
        failed: { $ref: "#/components/schemas/Waiting" }
    Feed:
      type: object
      description: What the feed offers, and why nothing happens
      properties:
        source: { type: string }
        serial: { type: integer }
        checked_at: { $ref: "#/components/schemas/Time" }
        expires: { $ref: "#/components/schemas/Time" }
        policy: { $ref: "#/components/schemas/Policy" }
        settings: { $ref: "#/components/schemas/Policy" } # with those of an earlier mode that this one does not use
        cache_age_ns: { type: integer, description: How long a cache had held the feed when it was fetched }
        latest: { type: string, description: Version that the route latest would stage }
        withdrawn: { type: string, description: Why a version that runs was withdrawn }
        rollback: { $ref: "#/components/schemas/Waiting" } # whether auto install rolls that version back, or why not
        withdrawn_releases: { type: object, additionalProperties: { type: string }, description: Reasons by version }
        problem: { $ref: "#/components/schemas/Waiting" }
        waiting: { $ref: "#/components/schemas/Waiting" }
        download: { $ref: "#/components/schemas/Download" }
        releases:
          type: array
          description: Only from the route available
          items:
            type: object
            properties:
              version: { type: string }
              published: { $ref: "#/components/schemas/Time" }
              notes: { type: string }
              required: { type: boolean }
              waiting: { $ref: "#/components/schemas/Waiting" }
    Profile:
      type: object
      required: [Name, Params]
      properties:
        Available: { type: boolean }
        Bundle: { type: string }
        Description: { type: string }
        Documentation: { type: string }
        Endpoint: { type: string }
        Errors: { $ref: "#/components/schemas/Texts" }
        Meta: { type: object, additionalProperties: { type: string } }
        Name: { type: string }
        Params: { $ref: "#/components/schemas/Params" }
        Partial: { type: boolean }
        Profiles: { $ref: "#/components/schemas/Texts" }
        ReadOnly: { type: boolean }
        Validated: { type: boolean }
    Params:
      type: object
      required: [status, transcript]
      properties:
        status: { type: string, description: "staging, staged, working, finished or failed" }
        final-state: { type: string, description: "One line, once finished or failed" }
        transcript: { $ref: "#/components/schemas/Texts" }
        working-node: { type: string, description: "API URL of the member in flight, or of the last one" }
        working-state: { type: string }
        run: { type: string }
        version: { type: string }
        from-version: { type: string }
        archive: { type: string }
        signed-by: { $ref: "#/components/schemas/Texts" }
        unsigned: { type: boolean }
        transcript-total: { type: integer }
        phase: { type: string }
        waiting: { type: string }
        reason: { type: string }
        failed-member: { type: string }
        started-at: { $ref: "#/components/schemas/Time" }
        ended-at: { $ref: "#/components/schemas/Time" }
    Status:
      type: object
      required: [schema, observed_at, observed_by, revision, product, status, members, transcript, actions]
      properties:
        schema: { type: string, const: leaderlast.status/1 }
        observed_at: { $ref: "#/components/schemas/Time" }
        observed_by: { type: string, description: Member that answered }
        stale: { type: boolean, description: "From that member's own copy: the cluster did not answer" }
        revision: { type: integer }
        product: { type: string }
        status: { type: string, description: "none, staging, staged, working, finished or failed" }
        phase: { $ref: "#/components/schemas/Text" }
        final_state: { $ref: "#/components/schemas/Text" }
        run: { $ref: "#/components/schemas/Run" }
        leader:
          type: [object, "null"]
          properties:
            member: { type: string }
            takeover: { type: integer }
        progress:
          type: object
          properties:
            done: { type: integer }
            skipped: { type: integer }
            total: { type: integer }
        versions: { type: [object, "null"], additionalProperties: { type: integer }, description: Members by version }
        waiting: { $ref: "#/components/schemas/Waiting" }
        paused:
          type: [object, "null"]
          properties:
            by: { type: string }
            since: { $ref: "#/components/schemas/Time" }
        members: { type: [array, "null"], items: { $ref: "#/components/schemas/Member" } }
        transcript:
          type: object
          required: [total, lines]
          properties:
            total: { type: integer, description: Lines ever written for this run }
            lines: { type: [array, "null"], items: { $ref: "#/components/schemas/Line" } }
        actions: { $ref: "#/components/schemas/TextsOrNull" }
        rollback:
          type: object
          description: What a rollback would do now
          properties:
            to: { type: string, description: Version; empty if there is no way back }
            members: { $ref: "#/components/schemas/TextsOrNull" }
            cannot: { $ref: "#/components/schemas/TextsOrNull" }
            further: { type: boolean, description: "A rollback has finished; to go further back, name the version with to" }
            forward: { type: boolean, description: "The version is newer than what runs; a rollback must name it" }
            by_name: { type: array, items: { type: string }, description: Kept versions that a rollback goes to only with to }
            incomplete: { type: array, items: { type: string }, description: Those of by_name that some member cannot restore }
            failed_before: { type: array, items: { type: string }, description: The targets that have failed a trial on some member }
            last_good: { type: string, description: The kept version from before a release that was replaced under its alarm }
            unhealthy: { type: string, description: The last version that was replaced under its alarm }
        situation:
          type: object
          description: What the status means; see docs/reference/monitoring.md. Its texts may change, and states and topics may be added.
          properties:
            state: { type: string, description: The name of the exit code of status --exit-code }
            severity: { type: string, enum: [ok, info, warning, critical] }
            headline: { type: string }
            left_ns: { type: integer }
            start_ns: { type: integer, description: How long a restart may take before it is overdue }
            serving:
              type: object
              properties: { count: { type: integer }, total: { type: integer }, needed: { type: integer }, why: { type: string } }
            findings:
              type: array
              items:
                type: object
                properties:
                  topic: { type: string }
                  severity: { type: string }
                  headline: { type: string }
                  detail: { type: string }
                  members: { $ref: "#/components/schemas/Texts" }
                  then: { type: string, description: What happens at the deadline }
                  deadline: { type: string, format: date-time }
            next:
              type: array
              items:
                type: object
                properties:
                  text: { type: string }
                  command: { $ref: "#/components/schemas/Texts" }
                  member: { type: string }
                  optional: { type: boolean, description: The command is possible but solves no reported problem }
        may:
          type: array
          description: What the caller may do, by the verbs of actions, and rollback-now; only where the page is on
          items: { type: string }
        etag_covers_health:
          type: boolean
          description: The ETag also changes with the members' health and the findings; only where the page is on
        left_ns: { type: integer, description: "An estimate of how long the run still works, without pauses and waits" }
        unsigned_allowed: { type: boolean }
        restart:
          type: object
          description: Of the last restart of the member that answered
          properties:
            waited_ns: { type: integer }
            away_ns: { type: integer }
            cut: { type: integer }
            retired: { type: integer }
        program_path: { type: string }
        stop_timeout_ns: { type: integer, format: int64, description: "StopTimeout of the member asked, if raised" }
        rolling_restart: { $ref: "#/components/schemas/Restart" }
        startable_hook: { type: boolean, description: The member asked has a Startable hook }
        upgrade_dir: { type: string, description: Of a packaged member; only for callers with the right run }
        hand_over: { type: boolean, description: Its old process takes over again if a new one fails }
        upgrades_disabled: { type: string, description: "why the member asked refuses upgrades" }
        max_archive: { type: integer, format: int64, description: "most bytes of an archive that the member asked takes" }
        feed: { $ref: "#/components/schemas/Feed" }
        waves: { $ref: "#/components/schemas/Waves" }
        rolled_back: { type: string, description: The version that was rolled back automatically after its trial }
        alarms:
          type: array
          description: The alarms that are raised and not overruled
          items:
            type: object
            required: [source, version, text]
            properties:
              source: { type: string, description: "canary, bake or damage" }
              version: { type: string }
              member: { type: string }
              text: { type: string }
        analysis:
          type: object
          description: Canary analysis of the run; absent until a member has compared the two binaries
          required: [evidence]
          properties:
            evidence: { $ref: "#/components/schemas/Analysis" }
            alarm: { type: string, description: Set while at least a quarter of the judged members are degraded }
            held: { type: boolean, description: The run is paused for the alarm; resume overrules it }
            degraded: { type: array, items: { type: string }, description: The first 200 members that are degraded }
            deferred: { type: array, items: { type: string }, description: Rolled back members that get a second turn }
        fleet:
          type: object
          description: Only where members come and go
          properties:
            target: { type: string, description: Version that late members catch up to; empty if there is none }
            oldest: { type: string, description: Version that can still use the shared data; empty if any can }
            min_available: { type: integer, description: Members that must serve while another one restarts }
            migration: { type: string, description: Version whose NoWayBack has left no member in service }
            lost_rollback: { type: string, description: Release whose rollback the database has lost; repeat it }
            catching_up: { $ref: "#/components/schemas/Texts" }
    Run:
      type: [object, "null"]
      required: [id, kind, from, to]
      properties:
        id: { type: string }
        kind: { type: string, description: upgrade or rollback }
        plan: { type: string }
        from: { type: string }
        to: { type: string }
        archive_digest: { type: string }
        archive_size: { type: integer }
        signed_by: { $ref: "#/components/schemas/TextsOrNull" }
        unsigned: { type: boolean }
        expires: { $ref: "#/components/schemas/Time" }
        overrides: { $ref: "#/components/schemas/TextsOrNull" }
        allow_outage: { type: boolean }
        forgotten: { $ref: "#/components/schemas/TextsOrNull" }
        retry_of: { $ref: "#/components/schemas/Text" }
        rollback_of: { $ref: "#/components/schemas/Text" }
        back_to: { type: string, description: Version that a rollback would go to }
        no_rollback: { type: string, description: Why the previous version cannot follow the log }
        troubled: { type: boolean, description: "This rollback leaves a release that had failed, or was under an alarm" }
        started_by: { type: string }
        note: { $ref: "#/components/schemas/Note" }
        started_at: { $ref: "#/components/schemas/TimeOrNull" }
        finished_at: { $ref: "#/components/schemas/TimeOrNull" }
        result: { type: [string, "null"], description: "finished, failed or cancelled" }
        reason: { $ref: "#/components/schemas/Text" }
        failed_member: { $ref: "#/components/schemas/Text" }
        failed_check: { type: string }
        failed_next_upgrade: { type: boolean, description: The failed member has rolled this release back for the check next-upgrade }
        excused: { type: boolean, description: The release is not blamed for its rollback and a plain retry is allowed }
        message: { type: string, description: Why it has failed }
        restore_data: { type: boolean }
        cut: { $ref: "#/components/schemas/CutWork" }
        committed_at: { $ref: "#/components/schemas/TimeOrNull" }
        committed_by: { type: string }
        goes_back:
          type: object
          description: The rollback that begins by itself once this run is cancelled
          properties:
            run: { type: string }
            to: { type: string }
            by: { type: string }
    Waiting:
      type: [object, "null"]
      description: Why nothing moves
      required: [reason, message, since]
      properties:
        gate: { type: string }
        reason: { type: string }
        member: { type: string }
        because_of: { $ref: "#/components/schemas/Texts" }
        message: { type: string }
        since: { $ref: "#/components/schemas/Time" }
        until: { $ref: "#/components/schemas/Time" }
        until_owner: { type: string }
        do: { type: string }
    Restart:
      type: object
      description: The rolling restart or drain in progress, or else the last one since the last run
      required: [id, status, done, total]
      properties:
        id: { type: string }
        status: { type: string, enum: [working, finished, failed] }
        wish: { type: string, description: '"cancel" once a cancellation was requested' }
        by: { type: string }
        note: { $ref: "#/components/schemas/Note" }
        started_at: { type: string, format: date-time }
        ended_at: { type: string, format: date-time }
        cancelled_by: { type: string }
        rules: { type: object, additionalProperties: true }
        overrides: { type: array, items: { type: string }, description: Skipped checks }
        named: { type: array, items: { type: string }, description: Members in the request }
        pending: { type: array, items: { type: string } }
        after: { type: string, description: Members whose IDs sort after this one are pending too }
        done: { type: integer }
        total: { type: integer }
        turn: { type: object, additionalProperties: true, description: "The current or failed member, and its state" }
        waiting: { $ref: "#/components/schemas/Waiting" }
        reason: { type: string, description: "Why it has failed, or Cancelled" }
        result: { type: string }
        do: { type: string, description: Only for callers with the right run }
        cut: { $ref: "#/components/schemas/CutWork" }
        series: { type: string, description: Earlier restarts of the same series have finished without a cancellation }
        installed: { type: boolean }
        allow_downgrade: { type: boolean }
        no_way_back: { type: string, description: Digest of an installed file whose data older versions cannot use }
        skipped: { type: integer, description: How many of done already ran their file }
        stagger_ns: { type: integer }
        drain: { type: boolean, description: Someone else stops the one named member }
        reserved_at: { type: string, format: date-time, description: When that member was permitted to stop }
        rollback_waits: { type: boolean, description: A rollback goes before the next drain }
    CutWork:
      type: object
      description: The transcript lines about requests, connections and jobs that restarts have aborted
      required: [run, total, lines]
      properties:
        run: { type: string }
        total: { type: integer, description: Number of such lines }
        jobs: { type: boolean, description: "A Stop hook failed or ran out of time, or a member was still busy" }
        lines: { type: array, description: The first eight, items: { $ref: "#/components/schemas/Line" } }
    Line:
      type: object
      required: [seq, at, type, text]
      properties:
        seq: { type: integer }
        at: { $ref: "#/components/schemas/Time" }
        member: { type: string }
        type: { type: string }
        text: { type: string }
    Member:
      type: object
      required: [id, role, healthy, version, state]
      properties:
        id: { type: string }
        url: { type: string }
        role: { type: string, description: "leader, voter, non-voter or single; member in a fleet" }
        healthy: { type: boolean }
        unhealthy_since: { $ref: "#/components/schemas/TimeOrNull" }
        version: { type: string }
        library_version:
          type: string
          description: Of leaderlast in that binary, such as "0.8.0"; absent if it is unknown
        holds: { type: boolean, description: "What is staged, and has verified it by itself" }
        digest: { type: string, description: Of the program that runs }
        state:
          type: string
          description: "pending, granted, claimed, prepared, restarting, rejoining, done, skipped or failed; in a stale status also unknown"
        since: { $ref: "#/components/schemas/TimeOrNull" }
        until: { $ref: "#/components/schemas/TimeOrNull" }
        took_seconds: { type: number }
        away_seconds: { type: number }
        turn:
          type: object
          description: The times of its turn in this run, as far as it has come
          additionalProperties: false
          properties:
            began_at: { type: string, format: date-time }
            left_at: { type: string, format: date-time }
            back_at: { type: string, format: date-time }
            ended_at: { type: string, format: date-time }
        attempt: { type: integer }
        boot: { type: string }
        boot_new: { type: boolean }
        reason: { $ref: "#/components/schemas/Text" }
        message: { $ref: "#/components/schemas/Text" }
        previous: { type: [string, "null"], description: Version of the program that is kept }
        zone: { type: string }
        put_back_at: { type: string, format: date-time, description: When that is put back unless the new one is well by then }
        on_trial: { type: boolean, description: "Its program is on trial without a turn, and it finishes that trial by itself" }
        not_serving: { type: string, description: "The reason why it serves no clients, such as Outdated" }
        no_way_back: { type: boolean, description: Its binary has ruled out a rollback }
        no_answer: { type: string, description: Why it does not answer }
        certificate_until: { type: string, format: date-time, description: "When its certificate ends, if it should have been renewed" }
        expected_version: { type: string, description: "What the last run left, if the member runs another version" }
        expected_failed: { type: boolean, description: The expected version was rolled back on the member's machine }
        behind: { type: string, description: Why a member of a fleet has not caught up by itself }
        packaged: { type: boolean, description: It allows a restart into the installed file }
        committing_since: { type: string, format: date-time, description: Set while its Committed hook is running }
        at_path: { type: string, description: "other or none: what lies in place of the program that runs" }
        program_path: { type: string, description: "where its program lies; only for who may run upgrades" }
        output:
          type: array
          items: { type: string }
          description: "the last lines of the program that has failed on it in this run, or its panic; only for who may run upgrades"
        previous_revoked: { $ref: "#/components/schemas/Texts" }
        bake: { $ref: "#/components/schemas/Bake" }
        observation: { $ref: "#/components/schemas/Bake" }
        old_processes: { $ref: "#/components/schemas/OldProcesses" }
        damaged: { type: string, description: Why its replica may differ from the others }
        snapshot_restore: { type: string, description: "ok or failed, if its process has restored a raft snapshot or tried to" }
        bad_tls_files: { type: boolean, description: It could not start or rejoin with its TLS files as they are now }
        data: { $ref: "#/components/schemas/Data" }
        data_obstacle: { $ref: "#/components/schemas/DataObstacle" }
