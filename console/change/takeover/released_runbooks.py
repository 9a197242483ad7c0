"""Recognizes the runbooks that were bundled with 0.8.0, so that their runs can be taken over after an upgrade."""

from console.watch.team.summaries import compute_digest

RELEASED_DIGESTS = {
    "3357654df84f5a47768898fa019eb0b89711aa82d99f1c5507e20f0e59121bc7",  # add-capacity.toml
    "50ea1eb0c1c59c378b11993a3c1556acdf74475fb306f5b00f2b57760d35db7a",  # balancer-reload.toml
    "e7a949936e9dc18612b7b7d6c14014f4ea6142f59f3649e161fabc9f94fdf2fa",  # by-machine/rolling-patch.toml
    "e553de73962be22a4b492f360171aa37565f765cd8aa1435eed0e992830ebda2",  # decommission.toml
    "826223e08a8d84c946b74f1a3a978931d3924f4dbac10bb4630315468e4cf69b",  # failover-drill.toml
    "5753d3611145bbbcf2f386fdf316b9f86f656706c70f39f2b178a42b80c2efd0",  # move-primary.toml
    "dea2a6695f0cc9e318f10c2596e64005f2778570f20e59122f61d962b4087b7f",  # recover-majority.toml
    "b203d8ca270ab64d28639ea7d6fe307d983578f91d1ebde258ae2da7f0b450bd",  # renew-site-certificate.toml
    "c656a62a918f600faa2b62b15904a2e04159faa59f8efcea59b385db690aa53e",  # replace-member.toml
    "c3a73256f2dd72f8b680c1c5761fc6574ba63bff0eef3b3375d5e1a44545d957",  # rolling-patch.toml
    "7e0ad2098a4bf76701a0282d96818a6a3a5c7080448f34037f844f984626f988",  # rolling-restart.toml
    "a4cec23b392fd468e8f46fbf2ecbe474edf06e18e74044bbc702567631f2b24b",  # rolling-update.toml
    "a9702070c646182bd1ddcfc8ba4fc06dc6c56ae3d1bde1beba4012fe2ebfbd9e",  # server-drill.toml
    "4d0e84ebe69321caa36b0e866b154c2ec315c127089196f29f8ddaef4f8f9a57",  # unmanaged/update-with-downtime.toml
    "fe28accd6c05a96c285efab2b359e983c0a2cfa567d9fb6416b307dc1999b328",  # update-with-downtime.toml
    "1c7ee45c808d509d188d5ba793b9362aee437c04c50272ff443190b3927d8bef",  # upgrade-mongodb.toml
    "f69eb4dc9350afa5184fdb0823c3613fdaa97a6955bd8102f317eadc5cee71c4",  # vertical-resize.toml
}


def is_released_runbook(text: str) -> bool:
    return compute_digest(text.encode()) in RELEASED_DIGESTS
